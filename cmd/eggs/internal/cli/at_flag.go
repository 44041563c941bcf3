package cli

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

// TimeHelp describes the time formats, in the help of each command that takes one.
const TimeHelp = `TIME is written 2026-12-17T18:30:00Z, "2026-12-17 18:30", 18:30, or an age such as 90m or 3d.`

// AtHelp is TimeHelp for the commands that also take the name of a snapshot.
const AtHelp = TimeHelp + `
A directory cannot be listed or copied at a time whose old versions have expired there.
NAME is that of a snapshot of the path or a directory above it: see 'eggs snapshot list'.`

// AtFlag is the flag --at: a past time or the name of a snapshot. The zero value is the present.
type AtFlag struct {
	Time eggs.Time
	name string
}

func (f *AtFlag) AddFlag(flags *pflag.FlagSet) {
	flags.Var(f, "at", "read from a past time or a named snapshot")
}

func (f *AtFlag) Type() string { return "TIME|NAME" }

func (f *AtFlag) String() string {
	if f.Time == 0 {
		return f.name
	}
	return f.Time.String()
}

func (f *AtFlag) Set(text string) (err error) {
	if eggs.IsSnapshotName(text) {
		*f = AtFlag{name: text}
		return display.RootCause(eggs.CheckSnapshotName(text))
	}
	*f = AtFlag{}
	f.Time, _, err = eggs.ParseTime(text, time.Now())
	return err
}

// Tree returns the tree in which to read some paths. They must all be in the same snapshot.
func (f *AtFlag) Tree(ctx context.Context, c *client.Client, paths ...string) (tree client.API, err error) {
	switch {
	case f.Time != 0:
		return c.At(f.Time), nil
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
			return nil, SnapshotError(p, "", err)
		}
		if s, _ := client.SnapshotOf(found); tree == nil {
			tree, first = found, s
		} else if s.Root != first.Root {
			return nil, plainError{fmt.Sprintf("%s and %s are in different snapshots named %s: copy them separately",
				Quoted(paths[0]), Quoted(p), f.name), eggs.Invalid}
		}
	}
	return tree, nil
}

// FS is tree by paths.
func (f *AtFlag) FS(ctx context.Context, c *client.Client, p string) (*eggsfs.FS, error) {
	tree, err := f.Tree(ctx, c, p)
	if err != nil {
		return nil, err
	}
	return eggsfs.NewView(tree).WithContext(ctx), nil
}

// WalkTo is the function WalkTo in the tree of a path, which it also returns.
func (f *AtFlag) WalkTo(ctx context.Context, c *client.Client, p string) (client.API, string, client.Attr, error) {
	tree, err := f.Tree(ctx, c, p)
	if err != nil {
		return nil, p, client.Attr{}, err
	}
	p, a, err := WalkTo(ctx, tree, p)
	return tree, p, a, err
}

// TimeFlag is the flag --at of a command that cannot use a named snapshot.
type TimeFlag struct{ AtFlag }

func (f *TimeFlag) Type() string { return "TIME" }

func (f *TimeFlag) Set(text string) error {
	if eggs.IsSnapshotName(text) {
		return errors.New("not a time; to restore from a named snapshot, use 'eggs snapshot restore PATH NAME'")
	}
	return f.AtFlag.Set(text)
}

// SnapshotError words an error about a snapshot or a schedule with the path of the command line, and without ids.
func SnapshotError(p, name string, err error) error {
	kind := eggs.KindOf(err)
	if err == nil || IsUsage(err) || !PathKinds[kind] && kind != eggs.TooLarge {
		return ErrorAt(p, err)
	}
	why := CauseText(err, kind)
	if why == "" {
		return ErrorAt(p, err)
	}
	if name != "" {
		why = name + ": " + why
	}
	return plainError{Quoted(p) + ": " + why, err}
}
