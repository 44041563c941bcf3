package main

import (
	"context"
	"time"

	"github.com/spf13/pflag"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
)

// timeHelp describes the time formats, in the help of each command that takes one.
const timeHelp = `TIME is written 2026-12-17T18:30:00Z, "2026-12-17 18:30", 18:30, or an age such as 90m or 3d.`

// timeFlag is the flag --at: the time of a snapshot.
type timeFlag struct{ at eggs.Time }

func (w *timeFlag) addFlag(f *pflag.FlagSet, usage string) { f.Var(w, "at", usage) }

func (w *timeFlag) Type() string { return "TIME" }

func (w *timeFlag) String() string {
	if w.at == 0 {
		return ""
	}
	return w.at.String()
}

func (w *timeFlag) Set(text string) error {
	at, _, err := eggs.ParseTime(text, time.Now())
	w.at = at
	return err
}

// fs returns the file system as of that time, or as it is now if none was given.
func (w *timeFlag) fs(ctx context.Context, c *client.Client) *eggsfs.FS {
	fsys := eggsfs.New(c).WithContext(ctx)
	if w.at == 0 {
		return fsys
	}
	return fsys.At(w.at.Std())
}

// tree is fs by inodes, for attributes that package eggsfs does not have.
func (w *timeFlag) tree(c *client.Client) client.API {
	if w.at == 0 {
		return c
	}
	return c.At(w.at)
}
