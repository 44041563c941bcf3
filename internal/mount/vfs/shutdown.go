package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

const (
	// shutdownLimit is how long a shutdown waits for the cluster while no upload makes progress. It covers a failover,
	// and leaves eggsfuse time to close its client and exit within a minute if the cluster is down.
	shutdownLimit = 45 * time.Second
	// drainLimit is how long requests in progress may delay the saving of open files.
	drainLimit = 5 * time.Second
	// cancelLimit is how long canceled operations have to return.
	cancelLimit = 2 * time.Second
)

var (
	errShutDown = eggs.E("fuse.shutdown", eggs.IO, "the mount has shut down")
	// ErrTooLate is the cause of a step of the shutdown that was abandoned.
	ErrTooLate = errors.New("not completed within the time limit")
)

// opWriteBack is the operation of the shutdown that saves what programs have stored through mappings.
const opWriteBack = "write back mapped pages of"

// Connection is a Kernel whose connection to the mount can end before the shutdown.
type Connection interface {
	// Disconnected reports whether it has. The kernel then writes no more pages back.
	Disconnected() bool
}

// outcome is the result of a shutdown. Files are saved concurrently, and some may never return.
type outcome struct {
	begun   atomic.Bool
	unsaved sync.Map // *file: the shutdown has not finished it yet
	saving  sync.Map // *file: its content is on the way to an unfinished version
	writing sync.Map // *file: the kernel may still have dirty pages of it
	losses  sync.Map // *file: its error
}

// Shutdown stores in the cluster what only this process holds, and returns an error for each file that lost data. It
// must be called at most once. drain must make the mount refuse further changes, and return a channel that is closed
// when the requests in progress have returned.
func (fs *FS) Shutdown(drain func() <-chan struct{}) error {
	defer fs.cancel()
	go fs.cancelWhenStalled(cmp.Or(fs.config.ShutdownLimit, shutdownLimit))
	open := map[*file]bool{}
	for _, f := range fs.inodes.all() {
		s := f.info()
		open[f] = s.unpublished && s.HasName()
	}
	fs.outcome.begun.Store(true)
	idle := drain()
	saved := inBackground(func() {
		waitFor(idle, drainLimit)
		fs.saveFiles(open)
		<-idle
		fs.saveFiles(nil) // those that a slow request has created since
	})
	select {
	case <-saved:
	case <-fs.ctx.Done():
		waitFor(saved, cancelLimit)
	}
	err := fs.Sync() // after the limit it only names what is still pending
	if err != nil {
		err = fmt.Errorf("shutdown: send pending changes: %w", err)
		fs.log.Error("pending changes may be lost", "err", err)
	}
	waitFor(inBackground(fs.versions.abortAll), cancelLimit)
	return errors.Join(append(fs.outcome.errors(), err)...)
}

// cancelWhenStalled cancels all operations once no upload has made progress for the limit, counted from now.
func (fs *FS) cancelWhenStalled(limit time.Duration) {
	defer fs.cancel()
	for wait := limit; backoff.Sleep(fs.ctx, wait); {
		wait = limit - fs.client.UploadIdle()
		if wait <= 0 {
			return
		}
		// A supervisor may kill the process before it can report its losses.
		fs.log.Warn("the shutdown is waiting for slow uploads", "files", fs.outcome.unsavedPaths())
	}
}

// saveFiles ends all open files. open says which had unpublished content when the shutdown began. A request in
// progress may have ended one of them since, with an error that the shutdown has to report.
func (fs *FS) saveFiles(open map[*file]bool) {
	all := map[*file]bool{}
	for _, f := range fs.inodes.all() {
		all[f] = false
	}
	maps.Copy(all, open)
	var wg sync.WaitGroup
	for f, wasOpen := range all {
		fs.outcome.unsaved.Store(f, nil)
		wg.Go(func() {
			defer fs.outcome.unsaved.Delete(f)
			if f.pages.Mappable() {
				fs.outcome.writeBack(f)
			}
			fs.unsettled.settleFile(f)
			f.save(wasOpen)
		})
	}
	wg.Wait()
}

// writeBack has the kernel write back and drop a file's pages. A later access is refused, and so raises SIGBUS.
func (o *outcome) writeBack(f *file) {
	fs := f.fs
	o.writing.Store(f, nil)
	defer o.writing.Delete(f)
	if err := f.pages.WriteBack(); err != nil {
		fs.log.Warn("changes of a mapped file since the last msync(2) may be lost",
			"path", f.path(), "err", err)
	}
	if c, ok := fs.config.Kernel.(Connection); ok && c.Disconnected() && f.isMapped() {
		// Nothing tells whether it had dirty pages. If the shutdown failed, systemd would undo the operator's unmount.
		fs.log.Warn("the kernel's connection has ended: changes of a mapped file since the last msync(2) may be lost",
			"path", f.path())
	}
}

// save ends a file whose handles are still open. It publishes a changeable file, and content that close(2) has
// acknowledged. Other content becomes an unfinished version. wasOpen: it was unpublished when the shutdown began.
//
// A failure that close(2) had reported before the shutdown is not reported again, whenever the file's RELEASE comes.
func (f *file) save(wasOpen bool) {
	f.io.Lock()
	defer f.io.Unlock()
	s := f.info()
	switch {
	case f.err != nil:
		if s.unpublished && s.HasName() && f.writers.Unclosed() > 0 || wasOpen && !s.unpublished && !f.loss.reported {
			f.reportLoss("save", f.err)
		}
	case s.unpublished && (f.isChangeable() || f.state == acknowledged):
		if err := f.commit(requester{}); err != nil && !f.loss.reported {
			f.reportLoss("publish", err)
		} else if !f.state.unpublished() {
			f.fs.log.Info("published an open file", "path", f.path())
		}
	case s.unpublished && s.HasName() && f.body.Size() == 0:
		f.fs.log.Info("discarded an empty open file", "path", f.fs.describe(s.at))
	}
	f.unreserve() // Abort would release the name in the background, which the process does not outlive
	f.fs.inodes.mu.Lock()
	f.handles = 1
	f.fs.inodes.mu.Unlock()
	f.dropHandle()
	f.err = errShutDown // for requests that wait for io
}

// reportLoss logs and records, once, that an operation of the shutdown has failed for a file. Before the shutdown it
// does nothing.
func (f *file) reportLoss(operation string, cause error) {
	fs := f.fs
	if !fs.outcome.begun.Load() {
		return
	}
	if fs.ctx.Err() != nil && eggs.KindOf(cause) == eggs.Canceled {
		cause = ErrTooLate
	}
	name := f.path()
	if _, known := fs.outcome.losses.LoadOrStore(f, fmt.Errorf("shutdown: %s %s: %w", operation, name, cause)); !known {
		fs.log.Error("an open file has lost data", "path", name, "err", cause)
	}
}

// unknownDir begins the result of describe if it does not know the whole path.
const unknownDir = "(directory "

// describe returns the path of a name below the mount point, without a request to the cluster. Directories have the
// names by which they were last looked up. One whose name is not known is shown as its inode.
func (fs *FS) describe(at dentry) string {
	at = fs.viaOf(at)
	name := at.name
	for at.dir != fs.config.Root {
		parent, ok := fs.names.get(at.dir)
		if !ok || len(name) > unix.PathMax { // renames by other mounts can leave a cycle among the names
			return fmt.Sprintf("%s%v)/%s", unknownDir, at.dir, name)
		}
		at, name = parent, path.Join(parent.name, name)
	}
	return name
}

func (f *file) path() string { return f.fs.describe(f.info().at) }

// unsavedPaths lists the files that the shutdown has not finished yet.
func (o *outcome) unsavedPaths() (paths []string) {
	for f := range o.unsaved.Range {
		paths = append(paths, f.(*file).path())
	}
	slices.Sort(paths)
	return paths
}

// errors returns the losses, sorted. A file with content that is still not saved counts as lost.
func (o *outcome) errors() (all []error) {
	for key := range o.unsaved.Range {
		if f := key.(*file); f.info().unpublished {
			f.reportLoss("save", ErrTooLate)
		}
	}
	for f := range o.writing.Range { // only the kernel knows whether these have changed
		f.(*file).reportLoss(opWriteBack, ErrTooLate)
	}
	for f := range o.saving.Range { // these have ended, and no longer count as unpublished
		f.(*file).reportLoss("save", ErrTooLate)
	}
	for _, err := range o.losses.Range {
		all = append(all, err.(error))
	}
	return slices.SortedFunc(slices.Values(all), func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
}

// inBackground starts a function, and returns a channel that is closed when it has returned.
func inBackground(do func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	return done
}

// waitFor reports whether a channel was closed within the limit.
func waitFor(done <-chan struct{}, limit time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(limit):
		return false
	}
}
