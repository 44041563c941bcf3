package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// timeHelp describes the time formats, in the help of each command that takes one.
const timeHelp = `TIME is written 2026-12-17T18:30:00Z, "2026-12-17 18:30", 18:30, or an age such as 90m or 3d.`

// atHelp is timeHelp for the commands that also take the name of a snapshot.
const atHelp = timeHelp + `
NAME is that of a snapshot of the path or a directory above it: see 'eggs snapshot list'.`

// atFlag is the flag --at: a past time or the name of a snapshot. The zero value is the present.
type atFlag struct {
	time eggs.Time
	name string
}

func (f *atFlag) addFlag(flags *pflag.FlagSet) {
	flags.Var(f, "at", "read from a past time or a named snapshot")
}

func (f *atFlag) Type() string { return "TIME|NAME" }

func (f *atFlag) String() string {
	if f.time == 0 {
		return f.name
	}
	return f.time.String()
}

func (f *atFlag) Set(text string) (err error) {
	if eggs.IsSnapshotName(text) {
		*f = atFlag{name: text}
		return display.RootCause(eggs.CheckSnapshotName(text))
	}
	*f = atFlag{}
	f.time, _, err = eggs.ParseTime(text, time.Now())
	return err
}

// tree returns the tree in which to read some paths. They must all be in the same snapshot.
func (f *atFlag) tree(ctx context.Context, c *client.Client, paths ...string) (tree client.API, err error) {
	switch {
	case f.time != 0:
		return c.At(f.time), nil
	case f.name == "":
		return c, nil
	}
	var first client.NamedSnapshot
	for _, p := range paths {
		clean, err := fspath.Clean(p)
		if err != nil {
			return nil, err
		}
		found, err := c.AtSnapshot(ctx, clean, f.name)
		if err != nil {
			return nil, snapshotError(p, "", err)
		}
		if s, _ := client.SnapshotOf(found); tree == nil {
			tree, first = found, s
		} else if s.Root != first.Root {
			return nil, plainError{fmt.Sprintf("%s and %s are in different snapshots named %s: copy them separately",
				quoted(paths[0]), quoted(p), f.name), eggs.Invalid}
		}
	}
	return tree, nil
}

// fs is tree by paths.
func (f *atFlag) fs(ctx context.Context, c *client.Client, p string) (*eggsfs.FS, error) {
	tree, err := f.tree(ctx, c, p)
	if err != nil {
		return nil, err
	}
	return eggsfs.NewView(tree).WithContext(ctx), nil
}

// walkTo is the function walkTo in the tree of a path, which it also returns.
func (f *atFlag) walkTo(ctx context.Context, c *client.Client, p string) (client.API, string, client.Attr, error) {
	tree, err := f.tree(ctx, c, p)
	if err != nil {
		return nil, p, client.Attr{}, err
	}
	p, a, err := walkTo(ctx, tree, p)
	return tree, p, a, err
}

// timeFlag is the flag --at of a command that cannot use a named snapshot.
type timeFlag struct{ atFlag }

func (f *timeFlag) Type() string { return "TIME" }

func (f *timeFlag) Set(text string) error {
	if eggs.IsSnapshotName(text) {
		return errors.New("not a time; to restore from a named snapshot, use 'eggs snapshot restore'")
	}
	return f.atFlag.Set(text)
}
