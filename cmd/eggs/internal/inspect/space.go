package inspect

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/space"
)

// CountSpace sums some targets together, and shows its progress.
func CountSpace(ctx context.Context, o *cli.Options, c *space.Counter, targets ...PurgeTarget) (*space.Report, error) {
	defer cli.LogProgress(ctx, o, func(time.Duration) string {
		return humanize.Comma(c.Examined()) + " entries examined"
	})()
	var names []space.Target
	var paths []string
	for _, t := range targets {
		names = append(names, space.Target{Dir: t.Dir, Name: t.Name})
		paths = append(paths, t.Path)
	}
	r, err := c.Count(ctx, names...)
	return r, cli.ErrorAt(strings.Join(paths, ", "), err)
}

func TallySize(t space.Tally) string { return humanize.IBytes(uint64(t.Bytes)) }

// TallyText is like "3.0 MiB in 2 files".
func TallyText(t space.Tally, noun string) string {
	return TallySize(t) + " in " + display.Count(t.Files, noun)
}

// PathOf returns the path of a directory in the target's report.
func (t PurgeTarget) PathOf(d space.Directory) cli.PathField {
	return cli.FieldOf(cmp.Or(strings.TrimSuffix(t.Path, "/")+d.Path, "/"))
}

// PurgeTarget is a name whose old versions are to be freed. Without a directory it stands for the whole tree.
type PurgeTarget struct {
	Path, Name string
	Dir        eggs.InodeID
}

// PurgeTargetOf finds a name that exists or existed.
func PurgeTargetOf(ctx context.Context, c *client.Client, p string) (PurgeTarget, error) {
	at, err := fspath.Clean(p)
	if err != nil || at == "/" {
		return PurgeTarget{Path: "/"}, err
	}
	dir, name, err := c.NameOf(ctx, at)
	if err != nil {
		return PurgeTarget{}, cli.ErrorAt(at, err)
	}
	versions, err := c.Versions(ctx, dir, name)
	if err == nil && len(versions) == 0 {
		err = eggs.NotExist
	}
	return PurgeTarget{at, name, dir}, cli.ErrorAt(at, err)
}

// StrandedAt sums what a volume stores only for copies outside it. It returns nil if p is not the root of a volume.
func StrandedAt(ctx context.Context, c *client.Client, p string) (*space.Tally, error) {
	a, err := c.Walk(ctx, p)
	if err != nil || !a.IsVolume() {
		return nil, fspath.UnlessGone(err)
	}
	found, err := space.FindStranded(ctx, c, a.ID)
	if err != nil {
		return nil, err
	}
	return &found.Tally, nil
}

func StrandedText(volume string, t space.Tally) string {
	return fmt.Sprintf("%s still stores %s that only copies outside it share; to end that: eggs volume separate %s",
		cli.Quoted(volume), TallySize(t), display.ShellWord(volume))
}
