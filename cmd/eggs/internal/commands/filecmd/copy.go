package filecmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/spf13/pflag"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/internal/display"
)

// copyHelp describes the flags of copyFlags.
const copyHelp = `--preserve also keeps owners, set-id bits, access times, extended attributes, ACLs, hard links,
holes and special files. With DIR/. the destination gets the attributes of DIR. What cannot be
kept is an error, and the rest is still copied. At the end each cause is printed once, with a
count and its first paths. security.selinux and Lustre's own attributes are only counted.

--verify then reads both sides again, including skipped files, and reports each difference in
content or, with --preserve, in attributes. It warns of names that only the destination has,
and ends by saying what it has compared.

--delete removes those names before the copy. It needs -r and one source directory, and refuses
an empty one. It removes nothing below a source directory that it cannot read, and no volume or
mount point. With --dry-run it lists the names, and neither removes nor copies anything.

--exclude leaves out the names that match a pattern with *, ? and [], as in rsync(1). A pattern
matches at any depth, unless it begins with /, which stands for the destination argument. One
that ends with / matches only directories. In a copy of DIR to a new name, DIR/secrets matches too.
--delete and --verify ignore these names on both sides.`

// copyFlags are the flags that put, get and cp have in common.
type copyFlags struct {
	recursive, preserve, verify, delete, dryRun bool
	exclude                                     transfer.Excludes
}

func (f *copyFlags) add(flags *pflag.FlagSet) {
	flags.BoolVarP(&f.recursive, "recursive", "r", false, "copy directories recursively")
	flags.BoolVar(&f.preserve, "preserve", false, "keep owners, all attributes, hard links, holes and special files")
	flags.BoolVar(&f.verify, "verify", false, "compare the copy with its source afterwards")
	flags.BoolVar(&f.delete, "delete", false, "remove the names that only the destination has")
	flags.Func("exclude", "leave out the names that match `PATTERN`; may be repeated", f.exclude.Add)
	cli.AddDryRunFlag(flags, &f.dryRun, "list what --delete would remove, and change nothing")
}

// check refuses flags that don't fit each other or the arguments. keeps: a flag forbids replacing files.
func (f copyFlags) check(command string, arguments []string, keeps bool) error {
	switch {
	case f.dryRun && !f.delete:
		return cli.Usage(fmt.Errorf("%s: --dry-run needs --delete", command))
	case len(f.exclude) > 0 && !f.recursive:
		return cli.Usage(fmt.Errorf("%s: --exclude needs -r", command))
	case f.delete && (!f.recursive || len(arguments) != 2):
		return cli.Usage(fmt.Errorf("%s: --delete needs -r and exactly one source directory", command))
	case f.delete && keeps:
		return cli.Usage(fmt.Errorf("%s: --delete cannot be combined with a flag that keeps existing files", command))
	}
	return nil
}

// words returns --preserve, --verify, --delete and --exclude, as far as they are set.
func (f copyFlags) words() (words []string) {
	if f.preserve {
		words = append(words, "--preserve")
	}
	if f.verify {
		words = append(words, "--verify")
	}
	if f.delete {
		words = append(words, "--delete")
	}
	for _, pattern := range f.exclude {
		words = append(words, "--exclude", display.ShellWord(pattern))
	}
	return words
}

// isStream reports whether a copy of so many sources only transfers one file's content, so that pipes can take part.
func (f copyFlags) isStream(sources int) bool {
	return sources == 1 && !f.recursive && f.words() == nil
}

// keepsAccess reports whether put and get admit nobody new to a file that they replace.
func (f copyFlags) keepsAccess() bool { return !f.recursive && !f.preserve }

// copyOptions returns the options of a copy. For --verify it opens a second client, which done closes, and in which it
// reads the sources as of at.
func copyOptions(ctx context.Context, o *cli.Options, f copyFlags, sources []string, at cli.AtFlag) (
	opts transfer.Options, done func(), err error,
) {
	opts = transfer.Options{
		Preserve: f.preserve, Overwrite: len(sources) == 1 && !f.recursive, Delete: f.delete, DryRun: f.dryRun,
		Exclude: f.exclude,
	}
	if !f.verify {
		return opts, func() {}, nil
	}
	c, err := o.Open(ctx)
	if err != nil {
		return opts, nil, err
	}
	if opts.VerifyWith, err = at.Tree(ctx, c, sources...); err != nil {
		c.Close()
		return opts, nil, err
	}
	return opts, func() { cli.CloseClient(c) }, nil
}

// putAll copies local sources to p: into it if it is a directory, else as it.
func putAll(
	ctx context.Context, o *cli.Options, c *client.Client, sources []string, p string, exclusive bool, f copyFlags,
) error {
	put, err := transfer.NewPut(ctx, c, sources, p, exclusive)
	if err != nil {
		return err
	}
	opts, done, err := copyOptions(ctx, o, f, sources, cli.AtFlag{})
	if err != nil {
		return err
	}
	defer done()
	put.Options, put.Count = opts, o.OnTerminal() && !f.dryRun
	put.KeepAccess = f.keepsAccess()
	put.AwaitDir = o.AwaitDirs(ctx, c, sources...)
	early, err := runCopy(ctx, o, f, len(sources), put.Run)
	if early {
		sayHowToResume(o, "put", f, sources, p, put.IntoDir)
	}
	return err
}

// getAll copies sources to local: into it if it is a directory, else as it.
func getAll(
	ctx context.Context, o *cli.Options, c *client.Client, at cli.AtFlag, sources []string, local string, f copyFlags,
) error {
	if local == "-" {
		return cli.Usage(errors.New("get: only one file can go to standard output: 'eggs cat PATH…' takes several"))
	}
	tree, err := at.Tree(ctx, c, sources...)
	if err != nil {
		return err
	}
	get, err := transfer.NewGet(eggsfs.NewView(tree).WithContext(ctx), tree, sources, local, f.recursive)
	if err != nil {
		return err
	}
	opts, done, err := copyOptions(ctx, o, f, sources, at)
	if err != nil {
		return err
	}
	defer done()
	get.Options = opts
	get.KeepAccess = f.keepsAccess()
	get.AwaitDir = o.AwaitDirs(ctx, c, local)
	early, err := runCopy(ctx, o, f, len(sources), get.Run)
	if early && !errors.Is(err, client.ErrSnapshotRemoved) {
		command := "get"
		if at != (cli.AtFlag{}) {
			command += " --at " + display.ShellWord(at.String())
		}
		sayHowToResume(o, command, f, sources, local, get.IntoDir)
	}
	return err
}

// runCopy runs a copy of so many sources, and prints its progress and its errors. It also reports whether the copy
// ended early.
func runCopy(
	ctx context.Context, o *cli.Options, f copyFlags, sources int,
	run func(context.Context, transfer.Reporter) (missing []error),
) (early bool, err error) {
	if f.dryRun {
		return false, listDeletions(ctx, o, run)
	}
	shown := cli.NewTally(o)
	ctx, failed := cli.FailuresIn(ctx)
	if shown.Bars != nil {
		failed.Out = shown.Bars
	}
	surplus := &surplusNames{removed: f.delete, print: failed.Print}
	leftOut := func(p string) {
		if !o.Quiet && !o.JSON() {
			failed.Print(cli.Quoted(p) + ": left out, since it is a socket, pipe or device")
		}
	}
	var excluded atomic.Int64
	var skipped skippedXattrs
	var verified *transfer.Verification
	missing := run(ctx, transfer.Reporter{
		Failures: failed, Progress: shown, Surplus: surplus.add, LeftOut: leftOut, Excluded: func() { excluded.Add(1) },
		Skipped: skipped.add, Verified: func(v transfer.Verification) { verified = &v },
	})
	shown.Stop()
	if len(f.exclude) > 0 {
		o.Say("--exclude has left out %s", display.Count(excluded.Load(), "name"))
	}
	skipped.summarize(o)
	surplus.summarize(o)
	if verified != nil {
		o.Say("%s", verificationText(*verified, f.preserve))
	}
	early = failed.Ended(ctx) // before end, which cancels ctx
	return early, failed.End(ctx, sources, missing)
}

// sayHowToResume prints how to resume an interrupted copy. If there was no directory at to before, there is one now,
// and the same command would copy into that.
func sayHowToResume(o *cli.Options, command string, f copyFlags, sources []string, to string, into bool) {
	if into || !f.recursive || len(sources) > 1 || transfer.OnlyContent(sources[0]) {
		o.Say("the same command again copies what is missing")
		return
	}
	f.exclude = f.exclude.ForNewName(sources[0])
	command = strings.Join(append([]string{command, "-r"}, f.words()...), " ")
	o.Say("what is missing is copied by: eggs %s %s %s", command,
		display.ShellWord(strings.TrimRight(sources[0], "/")+"/."), display.ShellWord(to))
}
