package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Bounds of a copy of many files. Each costs a round trip or two, and a large one keeps some disks busy.
const (
	copyFiles   = 32      // files copied concurrently
	copyFolders = 16      // directories being read at a time
	copyPart    = 1 << 20 // bytes that a file is moved by
)

// treeCopy copies many files and directories at a time, in or out. It reports what can't be copied, and continues.
type treeCopy struct {
	o       *options
	failed  *failures
	shown   *tally
	files   errgroup.Group
	folders errgroup.Group
	buffers sync.Pool
	broken  bool // the copy ended early
}

// newTreeCopy also returns a context for the work, which is canceled when the remaining work would fail too.
func newTreeCopy(ctx context.Context, o *options) (context.Context, *treeCopy) {
	t := &treeCopy{o: o, shown: newTally(o)}
	ctx, t.failed = failuresIn(ctx)
	if t.shown.bars != nil {
		t.failed.out = t.shown.bars
	}
	t.files.SetLimit(copyFiles)
	t.folders.SetLimit(copyFolders)
	t.buffers.New = func() any { return new([copyPart]byte) }
	return ctx, t
}

// note prints a message for people.
func (t *treeCopy) note(format string, a ...any) {
	if !t.o.quiet && !t.o.json() {
		t.failed.print(fmt.Sprintf(format, a...))
	}
}

// wait returns when all is copied that can be. missing has the errors of the sources that were not found.
func (t *treeCopy) wait(ctx context.Context, sources int, missing []error) error {
	_ = t.folders.Wait() // the errors are in failed
	_ = t.files.Wait()
	t.shown.stop()
	t.broken = t.failed.ended(ctx)
	return t.failed.end(ctx, sources, missing)
}

// copiedDir is a directory that is being copied. It gets its permissions and times when all that is in it is there.
type copiedDir struct {
	parent *copiedDir
	left   atomic.Int64 // entries that are not done, and the reading of the directory
	finish func()
}

func (d *copiedDir) begin() {
	if d != nil {
		d.left.Add(1)
	}
}

func (d *copiedDir) done() {
	for ; d != nil && d.left.Add(-1) == 0; d = d.parent {
		d.finish()
	}
}

// file runs work for an entry of a directory that is not one itself. It blocks while too many are in progress.
func (t *treeCopy) file(ctx context.Context, in *copiedDir, work func() error) {
	if t.failed.ended(ctx) {
		return
	}
	in.begin()
	t.files.Go(func() error {
		if !t.failed.ended(ctx) { // it may have ended while this waited
			t.failed.add(ctx, work())
		}
		in.done()
		return nil
	})
}

// folder runs work for a directory, which is in another one unless that is nil. work gets it as the folder for its
// entries, and returns what is to be done at its end.
func (t *treeCopy) folder(
	ctx context.Context, parent *copiedDir, work func(d *copiedDir) (finish func() error, err error),
) {
	d := &copiedDir{parent: parent}
	parent.begin()
	d.begin()
	run := func() error {
		finish, err := work(d)
		d.finish = func() {
			if finish != nil && ctx.Err() == nil {
				t.failed.add(ctx, finish())
			}
		}
		t.failed.add(ctx, err)
		d.done()
		return nil
	}
	if !t.failed.ended(ctx) && !t.folders.TryGo(run) {
		_ = run() // all others are busy
	}
}

// move copies a file's content, and counts it. The size bounds it unless that is 0. at is its path in the file system.
func (t *treeCopy) move(ctx context.Context, to io.Writer, from io.Reader, size int64, at string) error {
	buf := t.buffers.Get().(*[copyPart]byte)
	defer t.buffers.Put(buf)
	if size > 0 {
		from = io.LimitReader(from, size)
	}
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{counted{ctx, from, t.shown}}, buf[:])
	if local := (*fs.PathError)(nil); errors.As(err, &local) {
		return err
	}
	return errorAt(at, err)
}

// counted counts what is read, and stops when its context ends.
type counted struct {
	ctx context.Context
	io.Reader
	shown *tally
}

func (r counted) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.Reader.Read(p)
	r.shown.add(0, int64(n))
	return n, err
}

// onlyContent reports whether a source is given as DIR/. or the like, which means what is in it, and not itself.
func onlyContent(source string) bool {
	base := filepath.Base(source)
	return base == "." || base == ".." || base == "/"
}

// sayHowToResume prints how to resume an interrupted copy. If there was no directory at to before, there is one now,
// and the same command would copy into that.
func (o *options) sayHowToResume(command string, sources []string, to string, into bool) {
	if into || len(sources) > 1 || onlyContent(sources[0]) {
		o.say("the same command again copies what is missing")
		return
	}
	o.say("what is missing is copied by: eggs %s -r %s %s", command,
		shellWord(strings.TrimRight(sources[0], "/")+"/."), shellWord(to))
}

// shellWord quotes a word for a shell if it has to be.
func shellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,@%="
	if q := quoted(s); q != s || s != "" && strings.Trim(s, plain) == "" {
		return q
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// replaceSymlink creates a symlink. Unless exclusive, it replaces a file or another symlink.
func replaceSymlink(
	ctx context.Context, c *client.Client, dir eggs.InodeID, name, link string, o client.CreateOptions, exclusive bool,
) error {
	_, err := c.Symlink(ctx, dir, name, link, o)
	if !errors.Is(err, eggs.Exist) || exclusive {
		return err
	}
	e, err := c.Lookup(ctx, dir, name)
	switch {
	case err != nil:
		return err
	case e.Target.IsDir():
		return eggs.IsDir
	case e.Attr != nil && e.Attr.Symlink == link:
		return nil
	}
	if err := c.Unlink(ctx, dir, name, e.Target); err != nil {
		return err
	}
	_, err = c.Symlink(ctx, dir, name, link, o)
	return err
}
