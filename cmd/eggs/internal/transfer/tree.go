package transfer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/fsnode"
)

// Bounds of a copy of many files. Each costs a round trip or two, and a large one keeps some disks busy.
const (
	copyFiles   = 32      // files copied concurrently
	copyFolders = 16      // directories being read at a time
	copyPart    = 1 << 20 // bytes that a file is moved by
)

// Reporter receives what happens during a copy. It is called concurrently.
type Reporter struct {
	Failures Failures
	Progress Progress
	Excluded func()            // counts the topmost names of the source that Options.Exclude matches
	LeftOut  func(path string) // gets the sockets, pipes and devices that are not copied
	// Surplus gets the names that only the destination has. With Options.Delete these are all that are removed, or
	// would be. Otherwise they are the topmost ones that the verification finds.
	Surplus func(path string)
	// Skipped gets each extended attribute that Options.Preserve leaves out: SELinux's label, and Lustre's own.
	Skipped func(name string)
	// Verified gets the result of a verification that has run to its end.
	Verified func(Verification)
}

// Failures collects the results of the files and directories of a copy, and decides when to give up.
type Failures interface {
	// Add records a result, which is nil for a success.
	Add(ctx context.Context, err error)
	// Ended reports whether no more work should be started.
	Ended(ctx context.Context) bool
}

// Progress counts a copy.
type Progress interface {
	// Want adds to what is to be copied.
	Want(files, bytes int64)
	// Counted says that Want has been told everything.
	Counted()
	// Add counts what is copied.
	Add(files, bytes int64)
	// Skip counts a file that is there already.
	Skip(bytes int64)
}

// treeCopy copies many files and directories at a time. It reports what can't be copied, and continues.
type treeCopy struct {
	Reporter
	files   errgroup.Group
	folders errgroup.Group
	buffers sync.Pool
}

// start prepares a copy of up to files files at a time.
func (t *treeCopy) start(r Reporter, files int) {
	t.Reporter = r
	t.files.SetLimit(files)
	t.folders.SetLimit(copyFolders)
	t.buffers.New = func() any { return new([copyPart]byte) }
}

// wait returns when all is copied that can be.
func (t *treeCopy) wait() {
	_ = t.folders.Wait() // the errors went to Failures
	_ = t.files.Wait()
}

// copiedDir is a directory that is being copied. It gets its permissions and times when all that is in it is there.
type copiedDir struct {
	parent *copiedDir
	path   string       // see pathIn
	keeps  atomic.Bool  // --delete has spared a name below it
	left   atomic.Int64 // entries that are not done, and the reading of the directory
	finish func()
	open   []fsnode.Node
}

// hold keeps a node open until all that is in the directory is done.
func (d *copiedDir) hold(n fsnode.Node) { d.open = append(d.open, n) }

func (d *copiedDir) begin() {
	if d != nil {
		d.left.Add(1)
	}
}

func (d *copiedDir) done() {
	for ; d != nil && d.left.Add(-1) == 0; d = d.parent {
		d.finish()
		for _, n := range d.open {
			n.Close()
		}
	}
}

// file runs work for an entry of a directory that is not one itself. It blocks while too many are in progress.
func (t *treeCopy) file(ctx context.Context, in *copiedDir, work func() error) {
	if t.Failures.Ended(ctx) {
		return
	}
	in.begin()
	t.files.Go(func() error {
		if !t.Failures.Ended(ctx) { // it may have ended while this waited
			t.Failures.Add(ctx, work())
		}
		in.done()
		return nil
	})
}

// folder runs work for a directory, which is in another one unless that is nil. work gets it as the folder for its
// entries, and returns what is to be done at its end.
func (t *treeCopy) folder(
	ctx context.Context, parent *copiedDir, path string, work func(d *copiedDir) (finish func() error, err error),
) {
	if t.Failures.Ended(ctx) {
		return
	}
	d := &copiedDir{parent: parent, path: path}
	parent.begin()
	d.begin()
	run := func() error {
		finish, err := work(d)
		d.finish = func() {
			if finish != nil && ctx.Err() == nil {
				t.Failures.Add(ctx, finish())
			}
		}
		t.Failures.Add(ctx, err)
		d.done()
		return nil
	}
	if !t.folders.TryGo(run) {
		_ = run() // all others are busy
	}
}

// eachEntry calls visit with the entries of a directory, until the copy ends.
func (t *treeCopy) eachEntry(ctx context.Context, dir fsnode.Node, visit func(fsnode.Entry)) error {
	for page, err := range dir.List(ctx) {
		if err != nil || t.Failures.Ended(ctx) {
			return err
		}
		for _, folders := range []bool{false, true} { // start the files before descending
			for _, e := range page {
				if e.IsDir == folders {
					visit(e)
				}
			}
		}
	}
	return nil
}

// move copies content, and counts it.
func (t *treeCopy) move(ctx context.Context, to io.Writer, from io.Reader) error {
	buf := t.buffers.Get().(*[copyPart]byte)
	defer t.buffers.Put(buf)
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{counted{ctx, from, t.Progress}}, buf[:])
	return err
}

// moveRange is move for n bytes from off on. Those of the cluster need no buffer.
func (t *treeCopy) moveRange(ctx context.Context, to io.Writer, from fsnode.Content, off, n int64) error {
	stored, ok := from.(clusterContent)
	if !ok {
		return t.move(ctx, to, io.NewSectionReader(from, off, n))
	}
	for piece, err := range client.Pieces(stored.r, off, off+n) {
		if err := cmp.Or(ctx.Err(), fspath.ErrorAt(stored.n.a.Path, err)); err != nil {
			return err
		}
		t.Progress.Add(0, int64(len(piece)))
		if _, err := to.Write(piece); err != nil {
			return err
		}
	}
	return nil
}

// counted counts what is read, and stops when its context ends.
type counted struct {
	ctx context.Context
	io.Reader
	progress Progress
}

func (r counted) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.Reader.Read(p)
	r.progress.Add(0, int64(n))
	return n, err
}

// OnlyContent reports whether a source is given as DIR/. or the like, which means what is in it, and not itself.
func OnlyContent(source string) bool {
	base := filepath.Base(source)
	return base == "." || base == ".." || base == "/"
}

// NeedsRecursive is the error for a directory that is the source of a copy that is not recursive.
func NeedsRecursive(from string) error {
	return fmt.Errorf("%s: is a directory: give -r to copy it", display.Quote(from))
}
