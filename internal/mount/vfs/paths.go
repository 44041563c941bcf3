package vfs

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/mount/nodes"
)

// Limits of the path check.
const (
	// pathMargin is how long checks must keep finding a name lost, after the kernel's cache of it has expired, before
	// it is forgotten. Time alone says nothing: a thread may wait through an outage between its walk of a path and its
	// change.
	pathMargin = time.Minute
	// maxCheckGap is the longest time between two of these checks. A longer one may have been an outage.
	maxCheckGap = 5 * time.Second
	// formerNameMargin is the same for a name that the kernel has replaced by another one. It is short, since every
	// change below the directory takes two tries meanwhile.
	formerNameMargin = time.Second
	// expiryMargin is how much later than Config.DirTimeout a name may leave the kernel's cache, since the kernel
	// counts from when the thread has received the reply.
	expiryMargin = 100 * time.Millisecond
	// maxExpiryWait is how long a refusal waits for that. It covers several moves at the default DirTimeout.
	maxExpiryWait = 5 * time.Second

	minSweptDirs = 1 << 16          // fewer are not worth a sweep; about 300 bytes each
	maxPathDepth = unix.PathMax / 2 // renames by other mounts can leave a cycle among the names
)

// pathCheck keeps changes out of directories that have lost the path by which the kernel found them.
//
// The kernel caches directories for Config.DirTimeout, and does not learn of other mounts' changes. So before a change
// the names by which it knows the directory and its ancestors are looked up again, which costs no request while they
// are leased. After Kind Stale the kernel walks the path again, without its cache, and tries once more.
type pathCheck struct {
	fs *FS

	mu     sync.Mutex
	dirs   map[eggs.InodeID]shownDir // at least until the kernel forgets them
	kept   int                       // of dirs, by the last sweep
	byName map[dentry]eggs.InodeID
}

// shownDir is how the kernel knows a directory.
type shownDir struct {
	at    dentry
	shown time.Time

	// The first and the last of a series of checks that found that at leads elsewhere; zero: none has.
	lost, checked time.Time

	// Until formerUntil, a thread may have come by a former name, unless it has looked up the current one. foundBy has
	// the first thread that did, and those that did after an ESTALE.
	formerUntil time.Time
	foundBy     []uint32
}

// hasFormerName reports whether a thread may have come by a name that the kernel has replaced since.
func (s shownDir) hasFormerName(thread uint32) bool {
	return time.Now().Before(s.formerUntil) && !slices.Contains(s.foundBy, thread)
}

// dropName removes a directory from byName. mu is held.
func (p *pathCheck) dropName(dir eggs.InodeID, s shownDir) {
	if p.byName[s.at] == dir {
		delete(p.byName, s.at)
	}
}

// show records that a thread's request tells the kernel a directory's name.
func (p *pathCheck) show(dir eggs.InodeID, at dentry, thread uint32) {
	if p.fs.config.DirTimeout == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	s, known := p.dirs[dir]
	if known && s.at != at {
		s.formerUntil, s.foundBy = now.Add(formerNameMargin), []uint32{thread}
	} else if s.hasFormerName(thread) && !p.fs.nodes.Peek(thread, at.key()).Since.IsZero() {
		s.foundBy = append(s.foundBy, thread)
	}
	s.shown, s.lost, s.checked = now, time.Time{}, time.Time{}
	p.rename(dir, s, at)
	if len(p.dirs) > max(2*p.kept, capacity.Of(minSweptDirs)) {
		p.sweep()
	}
}

// sweep drops the directories that the kernel has forgotten. mu is held.
func (p *pathCheck) sweep() {
	for dir, s := range p.dirs {
		if p.fs.names.info(dir).lookups == 0 {
			p.dropName(dir, s)
			delete(p.dirs, dir)
		}
	}
	p.kept = len(p.dirs)
}

// rename stores a directory under a name. mu is held.
func (p *pathCheck) rename(dir eggs.InodeID, s shownDir, to dentry) {
	p.dropName(dir, s)
	s.at, p.byName[to] = to, dir
	p.dirs[dir] = s
}

// renamed follows a rename by this mount, as the kernel does.
func (p *pathCheck) renamed(from, to dentry, exchange bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	moved, other := p.byName[from], p.byName[to]
	if s, ok := p.dirs[moved]; ok {
		p.rename(moved, s, to)
	}
	if s, ok := p.dirs[other]; ok && exchange {
		p.rename(other, s, from)
	}
}

// shownAs reports false for a directory that the kernel cannot have found by a cached name.
func (p *pathCheck) shownAs(dir eggs.InodeID) (shownDir, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, ok := p.dirs[dir]
	if !s.lost.IsZero() && min(s.checked.Sub(s.lost), s.checked.Sub(s.shown)-p.fs.config.DirTimeout) > pathMargin {
		return s, false
	}
	return s, ok
}

// markLost records that a directory has lost the name by which it was shown, unless it has been shown again since.
func (p *pathCheck) markLost(dir eggs.InodeID, was shownDir) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s, ok := p.dirs[dir]; ok && s.at == was.at && s.shown.Equal(was.shown) {
		now := time.Now()
		if now.Sub(s.checked) > maxCheckGap {
			s.lost = now
		}
		s.checked = now
		p.dirs[dir] = s
	}
}

// refuse returns Kind Stale, and remembers that the thread will try again.
func (p *pathCheck) refuse(thread uint32, dir eggs.InodeID, moved []eggs.InodeID) error {
	p.fs.nodes.RefusePath(thread, moved)
	return staleDir(dir)
}

func staleDir(dir eggs.InodeID) error {
	err := eggs.E("fuse.checkPath", eggs.Stale, "the directory was moved or removed")
	err.Inode = dir
	return err
}

// walk is the state of one check.
type walk struct {
	thread uint32
	last   nodes.Retry

	moved  []eggs.InodeID // the directories that have lost their names
	again  bool           // the thread's last try had found one of them
	walked bool           // another one of them was shown after that try
	former bool           // the thread may have come by a former name, and this is its first try
	expiry time.Time      // until when the kernel may have cached a lost name
}

// refused reports whether the kernel may have used a name that is lost.
//
// A second try that meets the same moved directory has reached it without its name: from a working directory or a
// descriptor. It has looked up each name that it used, so the others do not count. A try that meets only other moved
// directories may be another system call, since a second try can end before it makes a change.
func (w *walk) refused() bool { return w.former || w.walked || len(w.moved) > 0 && !w.again }

// addMoved records a directory that has lost a name, and reports whether the thread's last try had found it.
func (w *walk) addMoved(dir eggs.InodeID) (known bool) {
	known = slices.Contains(w.last.Moved, dir)
	w.moved, w.again = append(w.moved, dir), w.again || known
	return known
}

// refuseWalk is refuse for a check of dirs that has failed.
//
// If the thread was refused before, this may be its last try. Its next change is then a new system call, which would
// pass for a second try from a working directory. So the refusal waits until that call cannot find a lost name in the
// kernel's cache. If that takes too long, the next change is refused as well.
func (p *pathCheck) refuseWalk(ctx context.Context, w *walk, dirs ...eggs.InodeID) error {
	for limit := time.Now().Add(maxExpiryWait); w.last.Last && time.Now().Before(w.expiry); {
		if w.expiry.After(limit) || !backoff.Sleep(p.fs.ctx, time.Until(w.expiry)) {
			return p.refuse(w.thread, dirs[0], nil)
		}
		if err := p.ascendAll(ctx, w, dirs); err != nil { // the next try must know of moves during the wait
			return err
		}
	}
	return p.refuse(w.thread, dirs[0], w.moved)
}

func (p *pathCheck) ascendAll(ctx context.Context, w *walk, dirs []eggs.InodeID) error {
	for _, dir := range dirs {
		if _, err := p.ascend(ctx, w, dir); err != nil {
			return err
		}
	}
	return nil
}

// ascend checks the names from a directory upwards. named: its own name leads to it, so it is not removed.
func (p *pathCheck) ascend(ctx context.Context, w *walk, dir eggs.InodeID) (named bool, err error) {
	for depth := range maxPathDepth {
		s, ok := p.shownAs(dir)
		if !ok {
			break
		}
		switch target, err := p.resolve(ctx, s.at); {
		case err != nil && eggs.KindOf(err) != eggs.NotExist:
			return false, err
		case err != nil || target != dir:
			p.markLost(dir, s)
			known := w.addMoved(dir)
			w.walked = w.walked || !known && s.shown.After(w.last.Since)
			if expiry := s.shown.Add(p.fs.config.DirTimeout + expiryMargin); expiry.After(w.expiry) {
				w.expiry = expiry
			}
		default:
			named = named || depth == 0
			if s.hasFormerName(w.thread) {
				w.addMoved(dir)
				w.former = w.former || !w.last.Last
			}
		}
		dir = s.at.dir
	}
	return named, nil
}

// resolve returns what a name refers to. It avoids Lookup, which also fetches attributes that each mkdir outdates.
func (p *pathCheck) resolve(ctx context.Context, at dentry) (eggs.InodeID, error) {
	if dir := p.fs.client.CachedDir(at.dir, at.name); dir != 0 {
		return dir, nil
	}
	e, err := p.fs.client.Lookup(ctx, at.dir, at.name)
	return e.Target, err
}

// check precedes a change of names in some directories.
func (p *pathCheck) check(ctx context.Context, thread uint32, dirs ...eggs.InodeID) error {
	w := walk{thread: thread, last: p.fs.nodes.Take(thread, false)}
	return p.checkAll(ctx, &w, slices.Compact(dirs)...)
}

func (p *pathCheck) checkAll(ctx context.Context, w *walk, dirs ...eggs.InodeID) error {
	if err := p.ascendAll(ctx, w, dirs); err != nil || !w.refused() {
		return err
	}
	return p.refuseWalk(ctx, w, dirs...)
}

// checkCreate is check for a new name. It refuses a removed directory at every try.
func (p *pathCheck) checkCreate(ctx context.Context, c *Caller, dir eggs.InodeID) error {
	w := walk{thread: c.PID, last: p.fs.takeRetry(c, true)}
	named, err := p.ascend(ctx, &w, dir)
	switch {
	case err != nil:
		return err
	case !named && p.isRemoved(ctx, dir):
		return p.refuse(c.PID, dir, w.moved)
	case w.refused():
		return p.refuseWalk(ctx, &w, dir)
	}
	return nil
}

// checkFile precedes a change of a file that the kernel has found by a path.
func (p *pathCheck) checkFile(ctx context.Context, thread uint32, last nodes.Retry, node eggs.InodeID) error {
	at, named := p.fs.nameOfNode(node)
	if !named || last.PathOK && last.Home == at.key() && nodes.IsTwin(node) { // the first OPEN has checked it
		return nil
	}
	return p.checkAll(ctx, &walk{thread: thread, last: last}, p.fs.viaOf(at).dir)
}

// isRemoved reports whether a directory is known to be removed.
func (p *pathCheck) isRemoved(ctx context.Context, dir eggs.InodeID) bool {
	if dir == eggs.Root || !dir.IsDir() {
		return false
	}
	if s, ok := p.shownAs(dir); ok && p.fs.client.CachedDir(s.at.dir, s.at.name) == dir {
		return false // a removal recalls the name first
	}
	a, err := p.fs.client.Stat(ctx, dir)
	return err == nil && a.Removed || eggs.KindOf(err) == eggs.NotExist
}

// staleIfRemoved turns Kind NotExist into Stale if the reason is that a directory is removed. Its path may lead to a
// new one.
func (p *pathCheck) staleIfRemoved(ctx context.Context, thread uint32, dir eggs.InodeID, err error) error {
	if eggs.KindOf(err) == eggs.NotExist && p.isRemoved(ctx, dir) {
		return p.refuse(thread, dir, nil)
	}
	return err
}

// attrError is staleIfRemoved for a change of attributes, which a shard refuses with Kind ReadOnly.
func (p *pathCheck) attrError(node eggs.InodeID, err error) error {
	if k := eggs.KindOf(err); (k == eggs.ReadOnly || k == eggs.NotExist) && p.isRemoved(p.fs.ctx, node) {
		return staleDir(node)
	}
	return err
}
