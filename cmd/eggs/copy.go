package main

import (
	"context"
	"errors"
	"strings"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/internal/display"
)

// putAll copies local sources to p: into it if it is a directory, else as it.
func (o *options) putAll(ctx context.Context, c *client.Client, sources []string, p string, exclusive bool) error {
	put, err := transfer.NewPut(ctx, c, sources, p, exclusive)
	if err != nil {
		return err
	}
	put.Count = o.onTerminal()
	early, err := o.runCopy(ctx, len(sources), put.Run)
	if early {
		o.sayHowToResume("put", sources, p, put.IntoDir)
	}
	return err
}

// getAll copies sources to local: into it if it is a directory, else as it. The source tree is that of fsys.
func (o *options) getAll(
	ctx context.Context, fsys *eggsfs.FS, tree client.API, sources []string, local string, recursive bool,
) error {
	if local == "-" {
		return usageError{errors.New("get: only one file can go to standard output: 'eggs cat' takes several")}
	}
	get, err := transfer.NewGet(fsys, tree, sources, local, recursive)
	if err != nil {
		return err
	}
	early, err := o.runCopy(ctx, len(sources), get.Run)
	if early {
		o.sayHowToResume("get", sources, local, get.IntoDir)
	}
	return err
}

// runCopy runs a copy of so many sources, and prints its progress and its errors. It also reports whether the copy
// ended early.
func (o *options) runCopy(
	ctx context.Context, sources int, run func(context.Context, transfer.Reporter) (missing []error),
) (early bool, err error) {
	shown := newTally(o)
	ctx, failed := failuresIn(ctx)
	if shown.bars != nil {
		failed.out = shown.bars
	}
	missing := run(ctx, transfer.Reporter{Failures: failed, Progress: shown, LeftOut: func(p string) {
		if !o.quiet && !o.json() {
			failed.print(quoted(p) + ": left out, since it is a socket, pipe or device")
		}
	}})
	shown.stop()
	early = failed.Ended(ctx) // before end, which cancels ctx
	return early, failed.end(ctx, sources, missing)
}

// sayHowToResume prints how to resume an interrupted copy. If there was no directory at to before, there is one now,
// and the same command would copy into that.
func (o *options) sayHowToResume(command string, sources []string, to string, into bool) {
	if into || len(sources) > 1 || transfer.OnlyContent(sources[0]) {
		o.say("the same command again copies what is missing")
		return
	}
	o.say("what is missing is copied by: eggs %s -r %s %s", command,
		display.ShellWord(strings.TrimRight(sources[0], "/")+"/."), display.ShellWord(to))
}
