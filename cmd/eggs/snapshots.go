package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// versionItem is one line of snapshots in JSON.
type versionItem struct {
	pathField
	State     string     `json:"state"` // current, replaced, deleted, unfinished or elsewhere
	Kind      string     `json:"kind"`
	ID        string     `json:"id"`
	Size      int64      `json:"size"`
	Since     time.Time  `json:"since"`
	Until     *time.Time `json:"until,omitempty"`      // when it was replaced or deleted
	KeptUntil *time.Time `json:"kept_until,omitempty"` // at least
	KeptLast  bool       `json:"kept_last,omitempty"`  // for longer, as one of the newest versions

	LockedUntil *time.Time `json:"locked_until,omitempty"` // the end of its object lock's retention period
	LegalHold   bool       `json:"legal_hold,omitempty"`

	Actor *actorItem `json:"actor,omitempty"` // with --who

	actor     *wire.Actor
	movedAway bool // it is a directory that was removed only later, so not by that actor
}

func snapshotsCommand(o *options) *cobra.Command {
	var who bool
	cmd := &cobra.Command{
		Use: "snapshots PATH…", Short: "show deleted and replaced files, and until when they are kept",
		Args: args(cobra.MinimumNArgs(1)),
		Long: `snapshots lists the versions of a file: the size of each, when it was current, and until
when it is retained. If there are very many, it lists the newest. For a directory, even a
removed one, it lists the entries that were deleted or replaced in it, and whatever had
its name before.

  current     the current version
  replaced    another file replaced it; 'eggs undelete' restores it
  deleted     it was deleted, and the name is unused; 'eggs undelete' restores it
  unfinished  its writer was killed, its close failed, or another mount removed or replaced
              the file meanwhile: it was never visible, and 'eggs undelete' restores
              what was written
  elsewhere   it was renamed or restored: its content now has another name

For a hard link it also lists the versions that were written through the file's other names;
the list of a directory omits them. The snapshot policy of the directory, or of the linked
file, sets the retention ('eggs policy').
To read an old version: 'eggs cat --at TIME PATH', 'eggs ls --at TIME DIR'.

--who shows who deleted, moved or replaced each retained version. For a path in a removed or
moved tree, it begins with the top of that tree. The nodes verify the key; the rest is what
the client reports. A restricted key sees only what was done with that key. Of the
changes within a changeable file, only truncations have an actor. None is recorded for
unfinished files, or by nodes up to 0.3. Clients up to 0.3 report no user or job.

For named snapshots, see 'eggs snapshot' and 'eggs snapshot list'.

` + exitCodes,
		Example: `  eggs snapshots /data/report.pdf
  eggs snapshots /data
  eggs snapshots --who /projects/run7/results.csv`,
		RunE: withClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
			if who {
				return showActors(ctx, o, c, paths)
			}
			items := []versionItem{}
			for _, p := range paths {
				more, err := versionsAt(ctx, c, p)
				if err != nil {
					return err
				}
				items = append(items, more...)
			}
			return printVersions(o, items)
		}),
	}
	cmd.Flags().BoolVar(&who, "who", false, "show who deleted, moved or replaced each version")
	return cmd
}

// versionsAt lists the versions of a file, or the old versions of what is or was in a directory.
func versionsAt(ctx context.Context, c *client.Client, p string) ([]versionItem, error) {
	p, err := fspath.Clean(p)
	if err != nil {
		return nil, err
	}
	a, err := c.Walk(ctx, p)
	if err == nil && a.ID.IsDir() {
		return snapshotsOfDir(ctx, c, a.ID, p)
	}
	if err != nil && !errors.Is(err, eggs.NotExist) && !errors.Is(err, eggs.NotDir) {
		return nil, err
	}
	dir, name, err := c.NameOf(ctx, p)
	if err != nil {
		return nil, err
	}
	versions, err := c.Versions(ctx, dir, name)
	if err != nil {
		return nil, err
	}
	if len(versions) == 0 {
		return nil, &eggs.Error{
			Op: "eggs.snapshots", Name: p, Kind: eggs.NotExist, Err: errors.New("no version is kept"),
		}
	}
	items := versionItems(versions, p, true)
	if last := versions[len(versions)-1]; last.To != 0 && last.Attr != nil && last.Removed() {
		below, err := snapshotsIn(ctx, c, last.Target, p)
		return append(items, below...), err
	}
	return items, nil
}

// snapshotsOfDir lists what had a directory's name before it, and the old versions of what was in it.
func snapshotsOfDir(ctx context.Context, c *client.Client, dir eggs.InodeID, p string) ([]versionItem, error) {
	var items []versionItem
	if above, name, err := c.NameOf(ctx, p); err == nil {
		versions, err := c.Versions(ctx, above, name)
		if err != nil {
			return nil, err
		}
		items = slices.DeleteFunc(versionItems(versions, p, false), func(v versionItem) bool {
			return v.ID == dir.String() // the directory itself, before it was renamed and back
		})
	} else if dir != c.Root() {
		return nil, err
	}
	below, err := snapshotsIn(ctx, c, dir, p)
	return append(items, below...), err
}

// snapshotsIn lists the old versions of what is or was in a directory.
func snapshotsIn(ctx context.Context, c *client.Client, dir eggs.InodeID, p string) ([]versionItem, error) {
	var items []versionItem
	err := c.Past(ctx, dir, func(versions []client.Version) error {
		items = append(items, versionItems(versions, fspath.Join(p, versions[0].Name), false)...)
		return nil
	})
	slices.SortStableFunc(items, func(a, b versionItem) int { return cmp.Compare(a.Path, b.Path) })
	return items, err
}

func versionItems(versions []client.Version, p string, current bool) []versionItem {
	var items []versionItem
	since := eggs.Time(0) // of a version that goes on after unfinished ones
	for i, v := range versions {
		if client.Continues(versions, i) {
			since = cmp.Or(since, v.From)
			continue
		}
		begin := v.From
		if !v.Unfinished() {
			begin, since = cmp.Or(since, begin), 0
		}
		if v.To == 0 && !current || v.Shared && v.Attr == nil {
			continue
		}
		x := versionItem{
			pathField: fieldOf(p), State: "current", Kind: v.Target.Kind().String(), ID: v.Target.String(),
			Since: begin.Std().UTC(), actor: v.Actor,
		}
		if v.Attr != nil {
			x.Size = v.Attr.Size
			x.movedAway = v.Removed() && v.Attr.LastTime != v.From
		}
		if l := v.ObjectLock; l.Until != 0 {
			x.LockedUntil = new(l.Until.Std().UTC())
		}
		x.LegalHold = v.ObjectLock.LegalHold
		if v.To != 0 {
			until, kept := v.To.Std().UTC(), v.Until.Std().UTC()
			x.Until, x.KeptUntil, x.KeptLast = &until, &kept, v.Last
			x.State = "deleted"
			switch {
			case v.Unfinished():
				x.State = "unfinished"
			case !v.Owned && !v.Shared && !v.Removed():
				x.State = "elsewhere"
			case i+1 < len(versions) && versions[i+1].From == v.To:
				x.State = "replaced"
			}
		}
		items = append(items, x)
	}
	return items
}

// formatChangeTime formats the time of a change for --at, which shows the state after the change: it rounds up to a
// millisecond.
func formatChangeTime(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Add(time.Millisecond - 1).Truncate(time.Millisecond).Format("2006-01-02T15:04:05.000Z07:00")
}

func printVersions(o *options, items []versionItem) error {
	if o.json() {
		return printJSON(items)
	}
	if len(items) == 0 {
		o.say("nothing was deleted or replaced there, or nothing of it is kept")
		return nil
	}
	w := newTable(stdout, "STATE\tSIZE\tSINCE\tUNTIL\tKEPT UNTIL\tPATH")
	for _, i := range items {
		size, kept, p := humanize.IBytes(uint64(i.Size)), "-", printed(i.Path)
		if i.Kind == eggs.KindDirectory.String() {
			size, p = "-", p+"/"
		}
		if i.KeptUntil != nil {
			kept = i.KeptUntil.Format(time.RFC3339)
		}
		if i.KeptLast {
			kept += " or a newer one"
		}
		if i.LegalHold {
			kept += " (legal hold)"
		} else if i.LockedUntil != nil {
			kept += " (locked until " + i.LockedUntil.Format(time.RFC3339) + ")"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", i.State, size, formatChangeTime(&i.Since),
			formatChangeTime(i.Until), kept, p)
	}
	return w.Flush()
}
