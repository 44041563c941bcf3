package filecmd

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/display"
)

// commandPrefix returns the beginning of a command that reaches the same cluster as the running undelete.
func commandPrefix(cmd *cobra.Command) string {
	var prefix strings.Builder
	prefix.WriteString("eggs undelete")
	for _, name := range []string{"cluster", "key-file", "settings"} {
		if f := cmd.Flag(name); f.Changed {
			prefix.WriteString(" --" + name + " " + display.ShellWord(f.Value.String()))
		}
	}
	return prefix.String()
}

// commandFor returns a command with flags for a path.
func (r *undeleteReport) commandFor(p string, flags ...string) string {
	if r.asked.DryRun {
		flags = append(flags, "--dry-run")
	}
	return commandLine(r.command, p, flags...)
}

func commandLine(command, p string, flags ...string) string {
	if strings.HasPrefix(p, "-") {
		flags = append(flags, "--")
	}
	return strings.Join(slices.Concat([]string{command}, flags, []string{display.ShellWord(p)}), " ")
}

func shownTime(t eggs.Time) string { return cli.FormatChangeTime(new(t.Std().UTC())) }

// offerEvents names the event below a path that was undone, and the others.
func (r *undeleteReport) offerEvents(p string, report undelete.Report) {
	rows := report.Events
	if undone := report.Undone; undone.Began != 0 {
		by := ""
		if undone.Program != "" { // it may be hidden from this user
			by = " by " + display.Cell(undone.Program)
		}
		r.o.Say("%s: the event of %s%s had %s", cli.Quoted(p), shownTime(undone.Began), by,
			display.Count(undone.Entries, "entry"))
		if undone.Blocked = r.taken; r.taken > 0 {
			rows = append([]undelete.Event{undone}, rows...)
		}
	}
	if len(rows) > 0 {
		r.printEvents(p, rows)
	}
	if report.Omitted > 0 {
		r.o.Say("%s: --dry-run lists %s", cli.Quoted(p), display.Count(report.Omitted, "more event"))
	}
}

// printEvents prints events below a path, each with the command that undoes it.
func (r *undeleteReport) printEvents(p string, rows []undelete.Event) {
	var as []string
	if r.hasMovedHistory() {
		above, _ := undelete.Split(p)
		p = undelete.Join(above, r.asked.As)
	} else if r.asked.As != "" {
		as = []string{"--as", display.ShellWord(r.asked.As)}
	}
	var text strings.Builder
	w := cli.NewTable(&text, "ENDED\tPROGRAM\tENTRIES\tSUCH AS\tCOMMAND")
	for _, x := range rows {
		count, flags := fmt.Sprint(x.Entries), append([]string{"--removal", cli.ExactTime(x.Began)}, as...)
		if x.Blocked > 0 {
			count, flags = count+" (replaces newer files)", append(flags, "--replace")
		}
		command := r.commandFor(p, flags...)
		names := display.Cell(strings.Join(x.Samples, ", "))
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", shownTime(x.Ended), display.Cell(x.Program), count, names, command)
	}
	_ = w.Flush() // a Builder does not fail
	r.o.Say("deleted, overwritten or moved, and not restored:\n%s", strings.TrimSuffix(text.String(), "\n"))
}

// hasMovedHistory reports whether the old versions below the path are now below the name of --as.
func (r *undeleteReport) hasMovedHistory() bool {
	return r.asked.As != "" && r.tree.Client != nil && !r.asked.DryRun
}

// offerUnfinished lists the unfinished files below a path.
func (r *undeleteReport) offerUnfinished(p string, report undelete.Report) {
	if len(report.Unfinished) == 0 {
		return
	}
	var text strings.Builder
	w := cli.NewTable(&text, "WRITTEN\tSIZE\tCOMMAND")
	for _, x := range report.Unfinished {
		v, file := x.Version, x.Source
		if r.hasMovedHistory() {
			file = x.Path
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", shownTime(v.From), humanize.IBytes(uint64(v.Size)), r.commandFor(file))
	}
	_ = w.Flush() // a Builder does not fail
	r.o.Say("unfinished files that are not restored:\n%s", strings.TrimSuffix(text.String(), "\n"))
	if n := report.OmittedUnfinished; n > 0 {
		r.o.Say("%s: and %s; --dry-run lists more", cli.Quoted(p), display.Count(n, "older one"))
	}
}

// offerVersions lists old versions of a file.
func (r *undeleteReport) offerVersions(p string, versions []undelete.Version) {
	if len(versions) == 0 {
		return
	}
	var text strings.Builder
	w := cli.NewTable(&text, "SINCE\tUNTIL\tSIZE\tCOMMAND")
	for _, v := range versions {
		size, at := humanize.IBytes(uint64(v.Size)), undelete.InstantOf(v)
		if v.State == history.Unfinished {
			size += " (unfinished)"
		}
		command := r.commandFor(p, "--at", cli.ExactTime(at), "--as", display.ShellWord(datedName(string(v.Name), at)))
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", shownTime(v.From), shownTime(v.To), size, command)
	}
	_ = w.Flush() // a Builder does not fail
	r.o.Say("recent versions of %s that are not restored:\n%s", cli.Quoted(p), strings.TrimSuffix(text.String(), "\n"))
}

// datedName returns a name for the version of a time.
func datedName(name string, at eggs.Time) string {
	const maxKept = 200 // bytes of the name, so that the date and the suffix of a journal fit
	name = name[:min(len(name), maxKept)]
	extension := path.Ext(strings.TrimPrefix(name, "."))
	return strings.TrimSuffix(name, extension) + at.Std().UTC().Format(".20060102T150405.000") + extension
}
