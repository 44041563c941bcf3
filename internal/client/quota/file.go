package quota

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
)

// File is what an open file counts in its quotas: its growth beyond the file that it replaces. The zero value is an
// empty file without quotas. It is not safe for concurrent use.
type File struct {
	IgnoreStored bool // see client.CreateOptions

	dir eggs.InodeID // see WrittenBehindIn; 0: none

	quotas   []*Cache
	replaces Usage // of the file that has the name, as far as that is known
	held     Usage // counted as open in quotas
	checked  int64 // the largest size of this version that the limit stored has admitted
	shared   int64 // bytes that are stored already: those of its last version, and shared ones
	added    int64 // its other bytes, which count as open under the limit stored
}

// Replaced looks up the usage of the file that has the name. It returns known if that fails.
type Replaced func(known Usage) Usage

// Move counts the file in other quotas, without a check.
func (f *File) Move(quotas []*Cache) {
	held, added := f.held, f.added
	f.hold(Usage{}, 0)
	f.quotas, f.dir = quotas, 0
	f.hold(held, added)
}

// WrittenBehindIn names the file's directory until the next Move. All its quotas must contain that. Write-behind can
// fill a small quota many times over before a report shows it, so a check that finds it full asks the directory too.
func (f *File) WrittenBehindIn(dir eggs.InodeID) { f.dir = dir }

// ShardMayRefuse reports whether a shard enforces one of the limits of a file in dir: the quota of that directory, or
// any limit of a volume. Only clients enforce the others, so they cannot cost a file that was acknowledged.
func (f *File) ShardMayRefuse(dir eggs.InodeID) bool {
	return slices.ContainsFunc(f.quotas, func(c *Cache) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		isOwnQuota := c.Dir == dir && (c.report.MaxBytes > 0 || c.report.MaxFiles > 0)
		return c.report.IsVolume || isOwnQuota
	})
}

// NearsQuota reports whether a quota may be full although its report does not show that yet.
func (f *File) NearsQuota() bool {
	return slices.ContainsFunc(f.quotas, func(c *Cache) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return time.Since(c.seemedFull) < storedLag
	})
}

// Resize counts the file with size bytes, or fails with Kind Quota. It checks nothing unless the file grows.
func (f *File) Resize(ctx context.Context, size int64, replaced Replaced) error {
	all := f.growth(size)
	if size > f.checked && !f.IgnoreStored {
		if err := CheckStored(ctx, f.quotas, f.unshared(size)-f.added); err != nil {
			return err
		}
		f.checked = size
	}
	if all.Bytes <= f.held.Bytes && all.Files <= f.held.Files {
		f.hold(all, f.unshared(size))
		return nil
	}
	return f.resize(ctx, f.quotas, size, replaced)
}

// BeforeLink checks the whole file again, since others may have used the space. It leaves the quota of the file's
// directory to that shard. It ignores the limit stored, to which a link adds nothing.
func (f *File) BeforeLink(ctx context.Context, dir eggs.InodeID, size int64, replaced Replaced) error {
	above := slices.DeleteFunc(slices.Clone(f.quotas), func(c *Cache) bool { return c.Dir == dir })
	return f.resize(ctx, above, size, replaced)
}

func (f *File) resize(ctx context.Context, quotas []*Cache, size int64, replaced Replaced) error {
	err := check(ctx, quotas, f.dir, f.growth(size), f.held, func() Usage {
		f.replaces = replaced(f.replaces)
		return f.growth(size)
	})
	if err == nil {
		f.hold(f.growth(size), f.unshared(size))
	}
	return err
}

// Share precedes the Resize that appends n bytes of another file at an offset. They count in quotas, but are stored
// already.
func (f *File) Share(offset, n int64) {
	f.checked = max(f.checked, offset+n)
	f.shared += n
}

// Shrink stops counting what is beyond size bytes.
func (f *File) Shrink(size int64) {
	f.shared, f.checked = min(f.shared, size), min(f.checked, size)
	f.hold(Usage{min(f.held.Bytes, f.growth(size).Bytes), f.held.Files}, min(f.added, f.unshared(size)))
}

// Release stops counting the file.
func (f *File) Release() {
	f.hold(Usage{}, 0)
	f.checked = 0
}

// Rebase is Release, after which the file is the next version of one of size bytes.
func (f *File) Rebase(size int64) {
	f.Release()
	f.replaces, f.shared = Usage{size, 1}, size
}

// Linked is Rebase for a file that has just got its name. Each quota counts it until its next report.
func (f *File) Linked(size int64) {
	f.Archived(size)
	added := Usage{size, 1}.Minus(f.replaces)
	for _, c := range f.quotas {
		c.mu.Lock()
		c.open, c.linked = c.open.Minus(f.held), c.linked.Plus(added)
		c.mu.Unlock()
	}
	f.held, f.replaces, f.checked = Usage{}, Usage{size, 1}, 0
}

// Archived keeps a version of size bytes counted under the limit stored, whether or not it has got its name.
func (f *File) Archived(size int64) {
	for _, c := range f.quotas {
		c.mu.Lock()
		c.stored.open -= f.added
		c.stored.closed += f.unshared(size)
		c.mu.Unlock()
	}
	f.added, f.shared = 0, size
}

func (f *File) unshared(size int64) int64 { return max(0, size-f.shared) }

// growth returns what a file of size bytes adds to the usage. One no larger than what it replaces adds nothing.
func (f *File) growth(size int64) Usage {
	return Usage{max(0, size-f.replaces.Bytes), max(0, 1-f.replaces.Files)}
}

func (f *File) hold(all Usage, added int64) {
	for _, c := range f.quotas {
		c.mu.Lock()
		c.open = c.open.Plus(all).Minus(f.held)
		c.stored.open += added - f.added
		c.mu.Unlock()
	}
	f.held, f.added = all, added
}
