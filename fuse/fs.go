package fuse

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/filecache"
)

// fileSystem answers the kernel.
type fileSystem struct {
	gofuse.RawFileSystem // answers ENOSYS to what is not here; the kernel then does it itself, or not at all

	client client.API // it may be traced: what a client can do besides is asked of config.Client
	config Config
	log    *slog.Logger
	root   eggs.InodeID
	limits limits
	forks  *forkCounter

	server       *gofuse.Server // nil until the mount answers
	major, minor uint32         // the device of the mount
	blind        bool           // the device is not known, so processes cannot be searched for open files

	ctx    context.Context
	cancel context.CancelFunc

	drafts         *drafts
	handles        handles
	names          nameCache
	openFiles      *openFiles
	locks          locks
	setgid         setgidDirs
	interruptibles interruptibles
	snapshots      snapshotNodes
	copies         *filecache.Cache // nil: the mount has none
	passthrough    passthrough
	measures       *measures // nil: nobody wants to know
	stalePages     sync.Map  // eggs.InodeID → true: the kernel may have pages of a later version under this id
	versions       versions

	ending     atomic.Bool
	publishing sync.WaitGroup
	enterMu    sync.Mutex
}

func newFileSystem(c Config) *fileSystem {
	ctx, cancel := context.WithCancel(context.Background())
	f := &fileSystem{
		RawFileSystem: gofuse.NewDefaultRawFileSystem(),
		client:        c.Client, config: c, log: c.Logger, root: c.Root,
		limits: limits{
			fileMemory: c.FileMemory, totalMemory: c.TotalMemory, spillDir: c.SpillDir, spillMax: c.SpillMax,
		},
		forks: openForkCounter(),
		ctx:   ctx, cancel: cancel,
		drafts: newDrafts(), openFiles: newOpenFiles(),
	}
	if c.Debug {
		f.client = traced{c.Client, c.Logger}
	}
	if c.Measure {
		f.measures = &measures{}
	}
	return f
}

func (f *fileSystem) String() string { return "eggsfs" }

// enter begins a publish, and reports false if the mount is ending.
func (f *fileSystem) enter() bool {
	f.enterMu.Lock()
	defer f.enterMu.Unlock()
	if f.ending.Load() {
		return false
	}
	f.publishing.Add(1)
	return true
}

func (f *fileSystem) leave() { f.publishing.Done() }

// end lets no more publishes begin, and waits for those that have, at most that long.
func (f *fileSystem) end(wait time.Duration) {
	f.enterMu.Lock()
	f.ending.Store(true)
	f.enterMu.Unlock()
	done := make(chan struct{})
	go func() {
		f.publishing.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(wait):
	}
}

// OnUnmount is called after the last request. A mount that was detached while files were open ends without their
// RELEASE. What was written to them is kept as unfinished files, and what was changed is published.
func (f *fileSystem) OnUnmount() {
	f.end(0)
	late := time.AfterFunc(endWait, f.cancel)
	defer late.Stop()
	var wg sync.WaitGroup
	for _, d := range f.drafts.dropHandles() {
		wg.Go(func() {
			d.io.Lock()
			defer d.io.Unlock()
			if s := d.info(); d.changeable.Load() && s.unpublished && s.linked && d.err == nil {
				_ = d.publishNow() // it logs why; the file ends as unfinished then
			}
			d.endIfUnused()
		})
	}
	wg.Wait()
	f.cancel()
	f.closeCopies()
}

// inode is the id of a node of the kernel.
func (f *fileSystem) inode(node uint64) eggs.InodeID {
	switch {
	case node == gofuse.FUSE_ROOT_ID:
		return f.root
	case isSecondNode(node):
		return eggs.MakeInodeID(eggs.KindFile, node)
	}
	return eggs.InodeID(node)
}

// node is the kernel's number of an inode, which stat(2) shows too.
func (f *fileSystem) node(id eggs.InodeID) uint64 {
	if id == f.root {
		return gofuse.FUSE_ROOT_ID
	}
	return uint64(id)
}
