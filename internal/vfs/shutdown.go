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
)

const (
	// shutdownLimit is how long a shutdown waits for the cluster. It covers a failover, and leaves eggsfuse time to
	// close its client and exit within a minute.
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

// outcome is the result of a shutdown. Drafts are saved concurrently, and some may never return.
type outcome struct {
	begun   atomic.Bool
	mu      sync.Mutex
	unsaved map[*draft]bool // drafts that the shutdown has not finished yet
	losses  map[*draft]error
}

// Shutdown stores in the cluster what only this process holds, and returns an error for each file that lost data. It
// must be called at most once. drain must make the mount refuse further changes, and return a channel that is closed
// when the requests in progress have returned.
func (f *FS) Shutdown(drain func() <-chan struct{}) error {
	defer f.cancel()
	limit := cmp.Or(f.config.ShutdownLimit, shutdownLimit)
	defer time.AfterFunc(limit, f.cancel).Stop()
	open := f.drafts.unpublishedSet()
	f.outcome.begun.Store(true)
	idle := drain()
	waitFor(inBackground(func() {
		waitFor(idle, drainLimit)
		f.saveDrafts(open)
		<-idle
		f.saveDrafts(nil) // those that a slow request has created since
	}), limit+cancelLimit)
	err := f.Sync() // after the limit it only names what is still pending
	if err != nil {
		err = fmt.Errorf("shutdown: send pending changes: %w", err)
		f.log.Error("pending changes may be lost", "err", err)
	}
	return errors.Join(append(f.outcome.errors(), err)...)
}

// saveDrafts ends all drafts. open are those that had unpublished content when the shutdown began. A request in
// progress may have ended one of them since, with an error that the shutdown has to report.
func (f *FS) saveDrafts(open map[*draft]bool) {
	all := map[*draft]bool{}
	for _, d := range f.drafts.all() {
		all[d] = false
	}
	maps.Copy(all, open)
	var wg sync.WaitGroup
	for d, wasOpen := range all {
		f.outcome.setUnsaved(d, true)
		wg.Go(func() {
			defer f.outcome.setUnsaved(d, false)
			// The kernel writes dirty pages back before it drops them. A later access is refused, and so raises
			// SIGBUS.
			if d.mappable.Load() {
				f.kernel.InvalidatePages(d.node)
			}
			d.save(wasOpen)
		})
	}
	wg.Wait()
}

// save ends a draft whose handles are still open. It publishes a changeable file, and content that close(2) has
// acknowledged. Other content becomes an unfinished version. wasOpen: it was unpublished when the shutdown began.
func (d *draft) save(wasOpen bool) {
	d.io.Lock()
	defer d.io.Unlock()
	s := d.info()
	switch {
	case d.err != nil:
		// A failure that close(2) had reported before the shutdown is not reported again.
		if s.unpublished && s.linked && d.unclosed > 0 || wasOpen && !s.unpublished {
			d.reportLoss("save", d.err)
		}
	case s.unpublished && !s.pending && (d.changeable.Load() || d.state == acknowledged):
		if err := d.publish(); err != nil {
			d.reportLoss("publish", err)
		} else if !d.state.unpublished() {
			d.fs.log.Info("published an open file", "path", d.fs.describe(d.info().at))
		}
	case s.unpublished && !s.pending && s.linked && d.body.Size() == 0:
		d.fs.log.Info("discarded an empty open file", "path", d.fs.describe(s.at))
	}
	d.unreserve() // Abort would release the name in the background, which the process does not outlive
	d.fs.drafts.dropHandles(d)
	d.endIfUnused()
	d.err = errShutDown // for requests that wait for io
}

// reportLoss logs and records, once, that an operation of the shutdown has failed for a draft. Before the shutdown it
// does nothing.
func (d *draft) reportLoss(operation string, cause error) {
	f := d.fs
	if !f.outcome.begun.Load() {
		return
	}
	if f.ctx.Err() != nil && eggs.KindOf(cause) == eggs.Canceled {
		cause = ErrTooLate
	}
	name := f.describe(d.info().at)
	if f.outcome.addLoss(d, fmt.Errorf("shutdown: %s %s: %w", operation, name, cause)) {
		f.log.Error("an open file has lost data", "path", name, "err", cause)
	}
}

// describe returns the path of a name below the mount point, without a request to the cluster. Directories have the
// names by which they were last looked up. One whose name is not cached is shown as its inode.
func (f *FS) describe(at dentry) string {
	name := at.name
	for at.dir != f.config.Root {
		parent, ok := f.names.get(at.dir)
		if !ok || len(name) > unix.PathMax { // renames by other mounts can leave a cycle in the cache
			return fmt.Sprintf("(directory %v)/%s", at.dir, name)
		}
		at, name = parent, path.Join(parent.name, name)
	}
	return name
}

func (o *outcome) setUnsaved(d *draft, unsaved bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unsaved[d] = unsaved
}

// addLoss reports false if the draft has a loss already.
func (o *outcome) addLoss(d *draft, err error) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.losses[d] != nil {
		return false
	}
	o.losses[d] = err
	return true
}

// errors returns the losses, sorted. A draft with content that is still not saved counts as lost.
func (o *outcome) errors() []error {
	o.mu.Lock()
	unsaved := maps.Clone(o.unsaved)
	o.mu.Unlock()
	for d, stuck := range unsaved {
		if stuck && d.info().unpublished {
			d.reportLoss("save", ErrTooLate)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.SortedFunc(maps.Values(o.losses), func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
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
