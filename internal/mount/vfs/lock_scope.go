package vfs

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/pagecache"
)

const (
	// maxLookups is how many files of a directory a lock looks up one by one. For more it lists the directory.
	maxLookups = 8
	// namesPerLookup is how many names of a listing take about as long as a request for one name.
	namesPerLookup = 64
)

// lockScope is what the locks of a file may protect: that file, and the other open files of its directory, unless
// the locks are local. A counter lies beside its lock file, and SQLite's journal beside the database.
//
// A program may lock thousands of files in a directory. So the files that need work are selected in memory, and those
// that need none cost neither a request nor a read of /proc.
type lockScope struct {
	fs      *FS
	locked  *openName
	threads []uint32        // that use the lock: they opened the file, have held a lock, or are locking or unlocking it
	holders []uint32        // the same, without those that have only opened it
	users   map[uint32]bool // the results of usesLock, by thread
}

// scopeOf returns the scope of a file's locks for a request of a process, which may be 0. The caller has the turn.
func (t *locks) scopeOf(locked *openName, pid uint32) lockScope {
	s := lockScope{fs: t.fs, locked: locked, users: map[uint32]bool{}, holders: slices.Clone(locked.share.holders)}
	if pid != 0 {
		s.holders = append(s.holders, pid)
	}
	s.threads = append(t.fs.inodes.openersOf(locked), s.holders...)
	return s
}

// isHeldThrough reports whether a handle has a lock of the file, or had one at the unlock that is being settled.
func (s lockScope) isHeldThrough(h *Handle) bool {
	return slices.Contains(s.locked.share.handles, h) || s.locked.anyLock(func(x fileLock) bool { return x.by == h })
}

// followsLock reports whether a handle was opened after the close(2) that has ended the lock. That returns before its
// RELEASE arrives.
func (s lockScope) followsLock(h *Handle) bool {
	holders := s.locked.share.handles
	return len(holders) > 0 && !slices.ContainsFunc(holders, func(x *Handle) bool { return !x.endedBefore(h) })
}

// ofHolders returns the scope in which a thread does not use the lock just because it has opened the file.
func (s lockScope) ofHolders() lockScope {
	s.threads, s.users = s.holders, map[uint32]bool{}
	return s
}

// files returns some files of the scope, in the order of their nodes. which is called with inodeTable.mu held.
func (s lockScope) files(which func(*file) bool) (list []*file) {
	list = s.fs.inodes.where(func(f *file) bool {
		isBeside := func(at dentry) bool { return at.dir == f.at.dir || at.dir == f.shownName().dir }
		return which(f) && f.standing() != claim.Pending &&
			(f.inode.name == s.locked || slices.ContainsFunc(s.locked.share.names, isBeside))
	})
	slices.SortFunc(list, func(a, b *file) int { return cmp.Compare(a.node, b.node) })
	return list
}

func (s lockScope) isLocked(f *file) bool { return s.fs.inodes.openName(f.node) == s.locked }

// usesLock reports whether one of the threads belongs to a process that uses the lock, to a descendant, or to an
// ancestor: a shell has flock(1) lock a descriptor for it. Of another pid namespace that is assumed.
func (s lockScope) usesLock(threads []uint32) bool {
	related := func(a, b []uint32) bool {
		return slices.ContainsFunc(a, func(pid uint32) bool { return pid == 0 || s.fs.procs.Related(pid, b) })
	}
	return slices.ContainsFunc(threads, func(thread uint32) bool {
		uses, known := s.users[thread]
		if one := []uint32{thread}; !known {
			uses = related(one, s.threads) || related(s.threads, one)
			s.users[thread] = uses
		}
		return uses
	})
}

// behind returns the locked file, and the other changeable files that have failed, have stale pages, or may lack a
// newer version. A file that is found up to date is not looked up again while the mount keeps the directory's lease.
func (s lockScope) behind(ctx context.Context) ([]*file, error) {
	// The lease of a directory does not cover the versions of its links.
	list := s.files(func(f *file) bool { return f.inode.name == s.locked || f.at.inAnchor() && f.isChangeable() })
	var dirs []eggs.InodeID
	for _, at := range s.locked.share.names {
		if slices.Contains(dirs, at.dir) || at.inAnchor() {
			continue
		}
		dirs = append(dirs, at.dir)
		tenure := s.fs.client.LeaseTenure(ctx, at.dir) // before the names are read
		unchecked := s.files(func(f *file) bool {
			isBeside := f.at.dir == at.dir && f.inode.name != s.locked
			isChecked := tenure != 0 && f.locking.checkedIn.Load() == tenure && f.pages.Valid()
			return isBeside && f.isChangeable() && !isChecked
		})
		targetOf, err := targetsIn(ctx, s.fs, at.dir, len(unchecked))
		if err != nil {
			return nil, err
		}
		for _, f := range unchecked {
			i := f.info()
			switch target, err := targetOf(i.at); {
			case err != nil:
				return nil, err
			case i.HasName() && target != i.id || f.failure() != nil || !f.pages.Valid():
				list = append(list, f)
			case i.HasName():
				f.locking.checkedIn.Store(tenure)
			}
		}
	}
	return list, nil
}

// uncheck makes the next lock look at all files of the scope again, since some may have failed.
func (s lockScope) uncheck() {
	for _, f := range s.files((*file).isChangeable) {
		f.locking.checkedIn.Store(0)
	}
}

// targetsIn returns a function that finds what a name refers to, or 0. It is about to be asked for n names of dir.
func targetsIn(ctx context.Context, fs *FS, dir eggs.InodeID, n int) (func(dentry) (eggs.InodeID, error), error) {
	listed, complete := map[string]eggs.InodeID{}, n > maxLookups
	if complete {
		for page, err := range client.EntryPages(ctx, fs.client, dir, min(n*namesPerLookup, nextPage), false) {
			if err != nil && eggs.KindOf(err) != eggs.NotExist {
				return nil, err
			}
			for _, e := range page {
				listed[e.Name] = e.Target
			}
			if complete = len(listed) < n*namesPerLookup; !complete {
				break
			}
		}
	}
	return func(at dentry) (eggs.InodeID, error) {
		if target, ok := listed[at.name]; at.dir == dir && (ok || complete) {
			return target, nil
		}
		e, err := fs.entryAt(ctx, at)
		return e.Target, err
	}, nil
}

// mapped returns the changeable files whose mappings may have dirty pages. An empty file has no pages.
func (s lockScope) mapped() []*file {
	list := s.files(func(f *file) bool { return f.pages.Mappable() && f.isChangeable() && !hasNoContent(f) })
	search := mappingSearch{others: s.locked.share.holders}
	return slices.DeleteFunc(list, func(f *file) bool { return !search.mayBeDirty(f) })
}

// hasNoContent reports whether a file is empty. It takes only meta.
func hasNoContent(f *file) bool {
	f.meta.Lock()
	defer f.meta.Unlock()
	return f.attr.Size == 0
}

// awaitWriteback returns when the files of the scope have the writes of their mappings, even of those that have ended.
func (s lockScope) awaitWriteback() error {
	if s.fs.Pages().LateWriter == nil {
		return nil
	}
	var list []*pagecache.Node
	for _, f := range s.files(func(f *file) bool {
		return f.pages.Mappable() && (f.isChangeable() || f.inode.name == s.locked) && !hasNoContent(f)
	}) {
		list = append(list, f.pages)
	}
	return s.fs.Pages().AwaitForUnlock(list, func(n eggs.InodeID) bool { return s.fs.inodes.openName(n) == s.locked })
}
