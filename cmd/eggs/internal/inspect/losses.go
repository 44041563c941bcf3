package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/moby/sys/mountinfo"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/display"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/mount/mountctl"
	"eggsfs/wire"
)

// ownLossesTime bounds the delay of the status with a key, also if host names do not resolve.
const ownLossesTime = 2 * time.Second

// LossItem is a change of the user that a mount has lost, or a count of such changes that it no longer lists.
type LossItem struct {
	RefusalItem
	Fate backlog.Fate `json:"fate,omitempty"`
	User uint32       `json:"user,omitempty"` // whose it is, if root is told of another user's
}

// LossesOf returns the losses of some mounts, with remedies for a user with or without a key.
func LossesOf(hasKey bool, mounts ...keyless.Mount) (items []LossItem) {
	var table mountpath.Table
	if hasKey {
		table = mountpath.Read(cli.MountTable)
	}
	for _, m := range mounts {
		for _, r := range m.Refused {
			if !r.IsLoss() {
				continue
			}
			p := string(r.Path)
			if p != "" && hasKey { // then commands take paths in the cluster
				if at, ok := table.Locate(p); ok {
					p = path.Join(at.Base, at.Below)
				}
			}
			items = append(items, LossItem{RefusalItemOf(r, remedyOfLoss(r, p)), r.Fate, r.User})
		}
	}
	return items
}

// remedyOfLoss says how to get a lost change back. p is the argument for commands, or "" if the path is not known.
func remedyOfLoss(r mountctl.Refusal, p string) string {
	const again = "write it again from its source"
	snapshots := "eggs snapshots PATH"
	if p != "" {
		snapshots = "eggs snapshots " + display.ShellWord(p)
	}
	switch {
	case r.Reason == mountctl.MoreLost:
		return "compare your files with their source; the mount's log names each"
	case r.Call != "write" && r.Call != "mmap":
		return "check the file, and repeat the change"
	case r.Fate == backlog.Gone:
		return "what was written is gone: " + again
	case r.Fate == backlog.Saving:
		return "what was written is not saved yet: close the file if it is open, and see 'eggs status' later"
	case r.Fate == backlog.Nameless:
		return "what was written is kept without a name: ask your administrator for 'eggs undelete --unfinished'"
	case r.Fate != backlog.Kept:
		return "what was written could not be saved: " + again + ". If a part is kept, this lists it: " + snapshots
	case p == "":
		return "what was written is kept as an unfinished version; if you know its path, see: " + snapshots
	}
	// Without --at, a later version of the path would be restored.
	at := ""
	if r.Version != 0 {
		at = " --at " + r.Version.Std().UTC().Format(time.RFC3339Nano)
	}
	suffix := ".unfinished-" + r.Time.Local().Format("150405")
	name := path.Base(p)
	name = name[:min(len(name), eggs.MaxName-len(suffix))] + suffix
	return fmt.Sprintf("what was written is kept as long as a deleted file: eggs undelete%s --as %s %s",
		at, display.ShellWord(name), display.ShellWord(p))
}

// PrintLossItems prints each loss, and a remedy after the last of those that share it.
func PrintLossItems(w io.Writer, items []LossItem) {
	for i, x := range items {
		what := x.Call + " of " + cmp.Or(cli.Quoted(x.Path), "a file")
		if x.User != 0 {
			what += fmt.Sprintf(" by user %d", x.User)
		}
		if x.Reason == mountctl.MoreLost {
			fmt.Fprintf(w, "%s  %d more lost until then, too many to list\n", cli.LocalTime(x.Time), x.Count)
		} else {
			fmt.Fprintf(w, "%s  %s lost %s: %s\n", cli.LocalTime(x.Time), what, display.Count(x.Count, "time"),
				display.Line(x.Cause))
		}
		if i == len(items)-1 || x.Remedy != items[i+1].Remedy {
			fmt.Fprintf(w, "  %s\n", x.Remedy)
		}
	}
}

// PrintOwnLosses ends the status with a key. It asks no mount of another cluster, and ignores one that is silent.
func PrintOwnLosses(o *cli.Options, c *client.Client) {
	mounts := mountpath.Read(cli.MountTable).Mounts()
	if len(mounts) == 0 {
		return
	}
	items, _ := keyless.Within(ownLossesTime, func() ([]LossItem, error) {
		own := nodeaddr.ClusterOf(c.Routes(), strings.Split(o.Cluster, ","))
		mounts = slices.DeleteFunc(mounts, func(m *mountinfo.Info) bool {
			addresses, _ := mountctl.SplitSource(m.Source)
			return own.Excludes(strings.Split(addresses, ","))
		})
		return LossesOf(true, keyless.AskRefused(mounts)...), nil
	})
	if len(items) > 0 {
		fmt.Fprintln(cli.Stdout, "\nlost on the mounts of this machine:")
		PrintLossItems(cli.Stdout, items)
	}
}

// RefusalItem is one of the user's calls that a mount has refused.
type RefusalItem struct {
	cli.PathField
	Time   time.Time       `json:"time"`
	Count  int             `json:"count"`
	Call   string          `json:"call"`
	Reason mountctl.Reason `json:"reason"`
	Cause  string          `json:"cause"`
	Remedy string          `json:"remedy"`
}

func RefusalItemOf(r mountctl.Refusal, remedy string) RefusalItem {
	return RefusalItem{cli.FieldOf(string(r.Path)), r.Time.UTC(), r.Count, r.Call, r.Reason, r.Cause, remedy}
}

func ClassCounts(s *wire.Safety) string {
	var all []string
	for _, c := range safety.Shown {
		text := "0"
		if t := safety.Tally(s, c.Bit); t != nil {
			text = fmt.Sprintf("%d (%s)", t.Files, humanize.IBytes(t.Bytes))
		}
		all = append(all, text+" "+c.Text)
	}
	return strings.Join(all, ", ")
}

func CheckSearchEnded(ctx context.Context, c *client.Client, op string) error {
	st, err := c.ClusterStatus(ctx)
	if err != nil {
		return err
	}
	for _, p := range st.Problems {
		if p.Code == "block-search" {
			return eggs.E(op, eggs.Busy, p.What+": wait until 'eggs status' no longer says so")
		}
	}
	return nil
}
