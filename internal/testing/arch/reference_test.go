package arch

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/metrics"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
)

var update = flag.Bool("update", false, "rewrite docs/reference.md")

// output is what a program says, whoever asks: nothing in it comes from this machine.
func output(t *testing.T, bin, program string, args ...string) string {
	t.Helper()
	c := exec.Command(filepath.Join(bin, program), args...)
	c.Env = []string{"HOME=/nonexistent"}
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// option is one line of a help's flags.
type option struct{ name, kind, says, preset string }

var (
	flagLine   = regexp.MustCompile(`(?m)^  (-\w,|   ) --.*$`)
	optionLine = regexp.MustCompile(`(?m)^ +(-\w, )?--([\w-]+)(?: (\S+))?  +(.*)$`)
	presetOf   = regexp.MustCompile(` \(default:? ?("?)(.*?)"?\)$`)
)

// options reads the flags of a help text; those that every command has are left out.
func options(help string) []option {
	help, _, _ = strings.Cut(help, "\nGlobal Flags:\n")
	_, help, _ = strings.Cut(help, "\nFlags:\n")
	var all []option
	for _, m := range optionLine.FindAllStringSubmatch(help, -1) {
		if m[2] == "help" || m[2] == "version" {
			continue
		}
		o := option{name: m[1] + "--" + m[2], kind: m[3], says: m[4]}
		if p := presetOf.FindStringSubmatch(o.says); p != nil {
			o.preset, o.says = p[2], strings.TrimSuffix(o.says, p[0])
		}
		all = append(all, o)
	}
	return all
}

// variables are the settings of a node that the environment and the YAML file can have, too, as eggsnode knows them.
func variables(t *testing.T, bin string) map[string]bool {
	t.Helper()
	known := map[string]bool{}
	for line := range strings.Lines(output(t, bin, "eggsnode", "--data", t.TempDir()+"/new", "--check")) {
		name, _, _ := strings.Cut(line, " ")
		known["--"+name] = true
	}
	return known
}

func cell(s string) string { return strings.ReplaceAll(s, "|", `\|`) }

func code(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

var (
	commandLine = regexp.MustCompile(`(?m)^  ([\w-]+) +(.*)$`)
	usageLine   = regexp.MustCompile(`\nUsage:\n  (.*)`)
)

// subcommands returns the names of a command's subcommands, in the order of its help, with what each does.
func subcommands(help string) [][2]string {
	var all [][2]string
	_, rest, _ := strings.Cut(help, "\nUsage:\n")
	for part := range strings.SplitSeq(rest, "\n\n") {
		title, lines, _ := strings.Cut(part, "\n")
		if !strings.HasSuffix(title, ":") || strings.HasSuffix(title, "Flags:") || title == "Examples:" {
			continue
		}
		for _, m := range commandLine.FindAllStringSubmatch(lines, -1) {
			if m[1] != "completion" && m[1] != "help" {
				all = append(all, [2]string{m[1], m[2]})
			}
		}
	}
	return all
}

// manual is the help of each command of a program, by the words that call it.
func manual(t *testing.T, bin, program string) (names []string, help map[string]string) {
	t.Helper()
	help = map[string]string{}
	var walk func(words []string)
	walk = func(words []string) {
		text := output(t, bin, program, append(words[:len(words):len(words)], "--help")...)
		name := strings.Join(words, " ")
		names, help[name] = append(names, name), text
		for _, v := range subcommands(text) {
			walk(append(words[:len(words):len(words)], v[0]))
		}
	}
	walk(nil)
	return names, help
}

// page is one that is written line by line.
type page struct{ strings.Builder }

func (p *page) line(s ...string) { p.WriteString(strings.Join(s, "") + "\n") }

// reference is the page, made of what the programs say of themselves.
func reference(t *testing.T, bin string, names []string, help map[string]string) string {
	t.Helper()
	var b page
	w := b.line
	w("# Reference")
	w()
	w("Made from the programs' own help by `make golden`. `PROGRAM --help` says more, with examples and exit codes.")
	w()
	w("## eggsnode")
	w()
	w("A setting can be a flag, a variable, or a line of the YAML file that `--config` names, where its key is the flag's")
	w("name without dashes in front. The flag wins over the variable, that over the file, that over what the data")
	w("directory remembers.")
	w()
	w("| flag | variable | default | |")
	w("|---|---|---|---|")
	known := variables(t, bin)
	for _, o := range options(output(t, bin, "eggsnode", "--help")) {
		v := ""
		if known[o.name] || o.name == "--config" {
			v = "EGGS_" + strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(o.name, "--"), "-", "_"))
		}
		w("| ", code(o.name), " | ", code(v), " | ", cell(o.preset), " | ", cell(o.says), " |")
	}
	w()
	w("Go's own variables (GOGC, GOMEMLIMIT, GOMAXPROCS) win over what the programs choose for themselves.")
	w()
	w("## eggsfuse")
	w()
	w("Each long flag is also an option of mount(8): `-o dir-timeout=5s`. `EGGS_CLUSTER` and `EGGS_KEY_FILE` stand for the")
	w("address and the key.")
	w()
	w("| flag | default | |")
	w("|---|---|---|")
	for _, o := range options(output(t, bin, "eggsfuse", "--help")) {
		w("| ", code(o.name), " | ", cell(o.preset), " | ", cell(o.says), " |")
	}
	w()
	w("## eggs")
	w()
	w("| every command has | default | |")
	w("|---|---|---|")
	for _, o := range options(help[""]) {
		w("| ", code(o.name), " | ", cell(o.preset), " | ", cell(o.says), " |")
	}
	w()
	b.subcommands("eggs", names, help)
	w()
	gateway(t, bin, &b)
	w()
	driver(t, bin, &b)
	w()
	measures(&b)
	return b.String()
}

// subcommands writes a table of a program's commands.
func (p *page) subcommands(program string, names []string, help map[string]string) {
	p.line("| command | | flags |")
	p.line("|---|---|---|")
	for _, name := range names[1:] {
		if len(subcommands(help[name])) > 0 {
			continue
		}
		above, last := "", name
		if i := strings.LastIndexByte(name, ' '); i >= 0 {
			above, last = name[:i], name[i+1:]
		}
		short := ""
		for _, v := range subcommands(help[above]) {
			if v[0] == last {
				short = v[1]
			}
		}
		var flags []string
		for _, o := range options(help[name]) {
			flags = append(flags, code(o.name))
		}
		usage := usageLine.FindStringSubmatch(help[name])[1]
		usage = strings.TrimSuffix(strings.TrimPrefix(usage, program+" "), " [flags]")
		p.line("| ", code(cell(usage)), " | ", cell(short), " | ", strings.Join(flags, " "), " |")
	}
}

// gateway writes what eggss3 says of itself.
func gateway(t *testing.T, bin string, p *page) {
	t.Helper()
	names, help := manual(t, bin, "eggss3")
	p.line("## eggss3")
	p.line()
	p.line("A setting can be a flag, a variable, or a line of the YAML file that `--config` names, as with `eggsnode`. The commands")
	p.line("read them, too.")
	p.line()
	p.line("| flag | variable | default | |")
	p.line("|---|---|---|---|")
	for _, o := range options(help[""]) {
		v := strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(o.name, "--"), "-", "_"))
		switch o.name {
		case "--config":
			v = ""
		case "--cluster", "--key-file":
			v = "EGGS_" + v
		default:
			v = "EGGS_S3_" + v
		}
		p.line("| ", code(o.name), " | ", code(v), " | ", cell(o.preset), " | ", cell(o.says), " |")
	}
	p.line()
	p.subcommands("eggss3", names, help)
}

// driver writes what eggscsi says of itself.
func driver(t *testing.T, bin string, p *page) {
	t.Helper()
	names, help := manual(t, bin, "eggscsi")
	p.line("## eggscsi")
	p.line()
	p.line("The Helm chart runs these commands. They read no variables and no configuration file.")
	p.line()
	p.subcommands("eggscsi", names, help)
}

// measures writes the metrics that Prometheus gets.
func measures(p *page) {
	p.line("## Metrics")
	p.line()
	p.line("Nodes serve theirs at `--http`, mounts at `--metrics`, gateways for S3 at `--http`, all as `/metrics`.")
	p.line()
	p.line("| metric | type | labels | |")
	p.line("|---|---|---|---|")
	types := map[metrics.Type]string{metrics.Gauge: "gauge", metrics.Counter: "counter", metrics.Timing: "histogram"}
	for _, list := range [][]*metrics.Metric{metrics.OfNode(), metrics.OfMount(), metrics.OfGateway()} {
		for _, m := range list {
			p.line("| ", code(m.Name), " | ", types[m.Type], " | ", strings.Join(m.Labels, ", "), " | ",
				cell(m.Help), " |")
		}
	}
}

// TestReferenceHelp: docs/reference.md lists every flag, variable and command as the programs have them now, and every
// command in the docs is one that the programs, or make, understand.
func TestReferenceHelp(t *testing.T) {
	needs.Nodes(t)
	cmd := filepath.Join(root(t), "cmd")
	bin, release, err := programs.Build(cmd, filepath.Join(cmd, "eggss3"), filepath.Join(cmd, "eggscsi"))
	require.NoError(t, err)
	defer release()
	file := filepath.Join(root(t), "docs/reference.md")
	names, help := manual(t, bin, "eggs")
	want := reference(t, bin, names, help)
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
	}
	if got, _ := os.ReadFile(file); string(got) != want {
		t.Error("docs/reference.md is out of date: make golden")
	}
	for _, p := range []string{"eggsnode", "eggsfuse"} {
		help[p] = output(t, bin, p, "--help")
	}
	for _, p := range []string{"eggss3", "eggscsi", "eggsjepsen"} {
		names, more := manual(t, bin, p)
		for _, name := range names {
			help[strings.TrimSpace(p+" "+name)] = more[name]
		}
	}
	for name, text := range help {
		for _, line := range flagLine.FindAllString(text[strings.LastIndex(text, "\nFlags:\n")+1:], -1) {
			if !optionLine.MatchString(line) {
				t.Errorf("the reference omits a flag of %q: %s", name, line)
			}
		}
	}
	targets := read(t, "Makefile") + read(t, "tools/test.mk") + read(t, "tools/suites.mk")
	seen := 0
	pages(t, func(page, text string) {
		for _, m := range command.FindAllStringSubmatch(text, -1) {
			seen++
			if why := misunderstood(help, targets, m[1]); why != "" {
				t.Errorf("%s: %q: %s", page, m[1], why)
			}
		}
	})
	if seen < 150 {
		t.Errorf("only %d commands found in the docs", seen)
	}
}

var (
	// command is one in a code block or between backquotes, without what a shell does with it.
	command = regexp.MustCompile(
		"(?m)(?:^ {4,}|`|&& )(?:bin/)?((?:eggs|eggsnode|eggsfuse|eggss3|eggscsi|eggsjepsen|make) [^`\n#&|]*)")
	longFlag = regexp.MustCompile(`^--[a-z0-9-]+`)
)

// misunderstood says why a command would be refused, or nothing.
func misunderstood(help map[string]string, makefile, command string) string {
	words := strings.Fields(command)
	if words[0] == "make" {
		if !strings.Contains(makefile, "\n"+words[1]+":") {
			return "there is no such target"
		}
		for _, w := range words[2:] {
			suite, ok := strings.CutPrefix(w, "SUITE=")
			if ok && suite != "list" && !strings.Contains(makefile, "\n"+words[1]+"-"+suite+":") {
				return "there is no suite " + suite
			}
		}
		return ""
	}
	text, rest := help[words[0]], words[1:]
	if words[0] == "eggs" {
		for len(rest) > 0 && strings.HasPrefix(rest[0], "--") { // flags that every command has, with a value each
			rest = rest[min(2, len(rest)):]
		}
		n := 0
		for n < len(rest) && help[strings.Join(rest[:n+1], " ")] != "" {
			n++
		}
		if n == 0 && len(rest) > 0 && rest[0] != "help" {
			return "there is no such command"
		}
		text, rest = help[strings.Join(rest[:n], " ")], rest[n:]
	}
	if words[0] == "eggss3" || words[0] == "eggscsi" || words[0] == "eggsjepsen" {
		for name := words[0]; len(rest) > 0 && help[name+" "+rest[0]] != ""; rest = rest[1:] {
			name += " " + rest[0]
			text = help[name]
		}
	}
	for _, w := range rest {
		if w == "--" {
			break
		}
		if f := longFlag.FindString(w); f != "" && !strings.Contains(text, " "+f+" ") {
			return "there is no flag " + f
		}
	}
	return ""
}
