// Command man writes the manual pages of the programs, made from their own help: man BIN FOLDER.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// program is one that has pages.
type program struct {
	name, short string
	section     int
}

var programs = []program{
	{"eggs", "the command line of EggsFS, a distributed file system", 1},
	{"eggsnode", "a server of EggsFS, a distributed file system", 8},
	{"eggsfuse", "mount EggsFS, a distributed file system", 8},
	{"eggss3", "let S3's clients use EggsFS, a distributed file system", 8},
	{"eggsjepsen", "check EggsFS, a distributed file system, under faults", 8},
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: man BIN FOLDER")
		os.Exit(2)
	}
	for _, p := range programs {
		w := &writer{program: p, bin: os.Args[1], folder: os.Args[2]}
		if err := w.page([]string{p.name}, p.short); err != nil {
			fmt.Fprintln(os.Stderr, "man:", err)
			os.Exit(1)
		}
	}
}

// writer writes the pages of one program.
type writer struct {
	program
	bin, folder string
	version     string
}

// page writes the page of a command, given by the words that call it, and those of the commands below it.
func (w *writer) page(words []string, short string) error {
	help, err := w.run(append(words[1:len(words):len(words)], "--help")...)
	if err != nil {
		return err
	}
	if w.version == "" {
		if w.version, err = w.run("--version"); err != nil {
			return err
		}
		w.version = strings.TrimSpace(w.version[strings.LastIndex(w.version, " ")+1:])
	}
	name := strings.Join(words, "-")
	var b strings.Builder
	fmt.Fprintf(&b, ".TH %s %d \"\" \"EggsFS %s\" EggsFS\n", strings.ToUpper(name), w.section, w.version)
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", name, escape(short))
	long, rest, _ := strings.Cut("\n"+help, "\nUsage:\n")
	parts := split(rest)
	b.WriteString(".SH SYNOPSIS\n" + verbatim(parts[0].text))
	b.WriteString(".SH DESCRIPTION\n" + prose(long))
	var below []string
	for _, p := range parts[1:] {
		switch {
		case strings.HasSuffix(p.title, "Flags"):
			if p.title == "Flags" || len(words) == 1 {
				b.WriteString(".SH OPTIONS\n" + flags(p.text))
			}
		case p.title == "Examples":
			b.WriteString(".SH EXAMPLES\n" + verbatim(p.text))
		default: // a group of commands
			fmt.Fprintf(&b, ".SH %s\n", strings.ToUpper(p.title))
			for _, m := range commandLine.FindAllStringSubmatch(p.text, -1) {
				fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", escape(m[1]), escape(m[2]))
				if m[1] == "help" || m[1] == "completion" {
					continue
				}
				command := append(words[:len(words):len(words)], m[1])
				below = append(below, strings.Join(command, "-"))
				if err := w.page(command, m[2]); err != nil {
					return err
				}
			}
		}
	}
	if len(words) > 1 {
		below = append([]string{strings.Join(words[:len(words)-1], "-")}, below...)
	}
	if len(below) > 0 {
		fmt.Fprintf(&b, ".SH SEE ALSO\n.BR %s (%d)\n", strings.Join(below, fmt.Sprintf(" (%d),\n.BR ",
			w.section)), w.section)
	}
	if err := os.MkdirAll(w.folder, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(w.folder, fmt.Sprintf("%s.%d", name, w.section)), []byte(b.String()), 0o644)
}

// run returns what the program prints, whoever asks: nothing in it comes from this machine.
func (w *writer) run(args ...string) (string, error) {
	c := exec.Command(filepath.Join(w.bin, w.name), args...)
	c.Env = []string{"HOME=/nonexistent"}
	c.Stderr = os.Stderr
	out, err := c.Output()
	return string(out), err
}

var (
	titleLine   = regexp.MustCompile(`^([A-Z][A-Za-z ]*):\n`)
	commandLine = regexp.MustCompile(`(?m)^  ([\w-]+) +(.*)$`)
	flagLine    = regexp.MustCompile(`(?m)^ +((?:-\w, )?--[\w-]+)(?: (\w+))? {2,}(.*)$`)
	lastLine    = regexp.MustCompile(`(?m)^Use "[^"]*" for more information.*$`)
)

// part is a part of a help text below its title.
type part struct{ title, text string }

// split takes apart what follows "Usage:" in a help text.
func split(rest string) []part {
	parts := []part{{title: "Usage"}}
	for _, block := range strings.SplitAfter(lastLine.ReplaceAllString(rest, ""), "\n\n") {
		if m := titleLine.FindStringSubmatch(block); m != nil {
			parts = append(parts, part{title: m[1]})
			block = block[len(m[0]):]
		}
		parts[len(parts)-1].text += block
	}
	return parts
}

// flags are the lines of a list of flags.
func flags(text string) string {
	var b strings.Builder
	for _, m := range flagLine.FindAllStringSubmatch(text, -1) {
		fmt.Fprintf(&b, ".TP\n\\fB%s\\fR", escape(m[1]))
		if m[2] != "" {
			fmt.Fprintf(&b, " \\fI%s\\fR", m[2])
		}
		fmt.Fprintf(&b, "\n%s\n", escape(m[3]))
	}
	return b.String()
}

// prose fills paragraphs, and leaves lines that are set in as they are.
func prose(text string) string {
	var b strings.Builder
	for block := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		b.WriteString(".PP\n")
		in := false
		for line := range strings.Lines(block) {
			if set := strings.HasPrefix(line, "  "); set != in {
				b.WriteString(map[bool]string{true: ".EX\n", false: ".EE\n"}[set])
				in = set
			}
			b.WriteString(escape(strings.TrimSuffix(line, "\n")) + "\n")
		}
		if in {
			b.WriteString(".EE\n")
		}
	}
	return b.String()
}

// verbatim keeps lines as they are.
func verbatim(text string) string {
	var b strings.Builder
	for line := range strings.Lines(strings.Trim(text, "\n")) {
		b.WriteString(escape(strings.TrimSuffix(line, "\n")) + "\n")
	}
	return ".EX\n" + b.String() + ".EE\n"
}

// escape makes a line of text one of roff.
func escape(line string) string {
	line = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(line)
	if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
		line = `\&` + line
	}
	return line
}
