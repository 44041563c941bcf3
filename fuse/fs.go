package fuse

import (
	"context"
	"log/slog"
	"sync"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/filecache"
	"eggsfs/internal/procfs"
	"eggsfs/internal/spool"
)

// fileSystem answers the kernel.
type fileSystem struct {
	gofuse.RawFileSystem // answers ENOSYS to what is not here; the kernel then does it itself, or not at all

	client client.API // it may be traced: what a client can do besides is asked of config.Client
	config Config
	log    *slog.Logger
	root   eggs.InodeID
	limits spool.Limits
	forks  *procfs.ForkCounter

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

	gate     gate
	shutdown func() error // saveAll, run once
	outcome  outcome
}

func newFileSystem(c Config) *fileSystem {
	ctx, cancel := context.WithCancel(context.Background())
	f := &fileSystem{
		RawFileSystem: gofuse.NewDefaultRawFileSystem(),
		client:        c.Client, config: c, log: c.Logger, root: c.Root,
		limits: spool.Limits{
			FileMemory: c.FileMemory, TotalMemory: c.TotalMemory, SpillDir: c.SpillDir, SpillMax: c.SpillMax,
		},
		forks: procfs.OpenForkCounter(),
		ctx:   ctx, cancel: cancel,
		drafts: newDrafts(), openFiles: newOpenFiles(),
		outcome: outcome{unsaved: map[*draft]bool{}, losses: map[*draft]error{}},
	}
	f.shutdown = sync.OnceValue(f.saveAll)
	if c.Debug {
		f.client = traced{c.Client, c.Logger}
	}
	if c.Measure {
		f.measures = &measures{}
	}
	return f
}

func (f *fileSystem) String() string { return "eggsfs" }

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
