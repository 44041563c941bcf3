package filecache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	newSuffix  = ".new"
	sumsSuffix = ".sums"
)

// scanWait is how long New waits until all copies are known. Those of a large cache are found in the background.
var scanWait = time.Second

// cacheDir is where one cluster's copies lie.
type cacheDir struct {
	path string
	lock *os.File
}

// New opens a directory of copies, and finds those that are there. Kind InUse: another cache has it open.
func New(c Config) (*Cache, error) {
	fail := func(k eggs.Kind, err error) (*Cache, error) {
		return nil, &eggs.Error{Op: "filecache.New", Name: c.Dir, Kind: k, Err: err}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if err := os.Mkdir(c.Dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fail(eggs.IO, err)
	}
	d := cacheDir{path: filepath.Join(c.Dir, c.Name)}
	if err := private(d.path); err != nil {
		return fail(eggs.IO, err)
	}
	lock, err := os.OpenFile(filepath.Join(d.path, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fail(eggs.IO, err)
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		lock.Close()
		return fail(eggs.InUse, errors.New("another mount has its cache there"))
	}
	d.lock = lock
	for i := range 256 {
		if err := os.Mkdir(d.part(i), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			d.unlock()
			return fail(eggs.IO, err)
		}
	}
	k := &Cache{
		config: c, log: c.Logger, cacheDir: d, open: map[Key]*shared{}, readHistory: newHistory(),
		queue: make(chan piece, maxPieces), pieces: make(chan struct{}, maxPieces),
		fetches: make(chan struct{}, maxFetches),
	}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	for range writers {
		k.wg.Go(k.write)
	}
	found := make(chan struct{})
	k.wg.Go(func() {
		k.scan()
		close(found)
	})
	select {
	case <-found:
	case <-time.After(scanWait):
	}
	return k, nil
}

// private makes a directory that only this user may look into.
func private(path string) error {
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	st, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if s, ok := st.Sys().(*syscall.Stat_t); !st.IsDir() || ok && int(s.Uid) != os.Geteuid() {
		return fmt.Errorf("%s is not a folder of this user's", path)
	}
	return os.Chmod(path, 0o700)
}

func (d cacheDir) unlock() { d.lock.Close() }

func (d cacheDir) part(i int) string { return filepath.Join(d.path, fmt.Sprintf("%02x", i)) }

// name is where a copy lies.
func (d cacheDir) name(k Key) string {
	return filepath.Join(d.part(int(k&0xff)), fmt.Sprintf("%016x", uint64(k)))
}

// create makes the file of a new copy.
func (d cacheDir) create(k Key, size int64) (*os.File, error) {
	f, err := os.OpenFile(d.name(k)+newSuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, diskError{err}
	}
	if err := allocate(f, size); err != nil {
		f.Close()
		return nil, diskError{err}
	}
	return f, nil
}

// remove removes all that there is of a copy. What cannot be removed is found again after a restart.
func (d cacheDir) remove(k Key) {
	name := d.name(k)
	for _, suffix := range []string{sumsSuffix, "", newSuffix} {
		_ = os.Remove(name + suffix)
	}
}

// free is how many bytes the disk has space for, less a sixteenth, which file systems need for themselves.
func (d cacheDir) free() int64 {
	space, err := disk.SpaceAt(d.path)
	if err != nil {
		return 0
	}
	return int64(space.Free) / 16 * 15
}

// touch notes on the disk when a copy was used.
func (d cacheDir) touch(k Key, now time.Time) {
	times := []unix.Timespec{unix.NsecToTimespec(now.UnixNano()), {Nsec: unix.UTIME_OMIT}}
	_ = unix.UtimesNanoAt(unix.AT_FDCWD, d.name(k), times, 0) // then the order is not as good
}

// scan finds the copies that are there, removes what is left of others, and makes the cache as small as it should be.
func (c *Cache) scan() {
	var all []*entry
	for i := range 256 {
		if c.ctx.Err() != nil {
			return
		}
		all = append(all, c.cacheDir.scan(i)...)
	}
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Compare(a.used, b.used) })
	c.mu.Lock()
	for _, e := range all {
		c.copies.add(e)
		c.used += costOf(e.size)
	}
	victims, _ := c.copies.pickVictims(c.used-c.config.Size, func(e *entry) bool { return c.open[e.key] != nil })
	for _, v := range victims {
		c.used -= costOf(v.size)
	}
	c.scanned = true
	c.mu.Unlock()
	for _, v := range victims {
		c.cacheDir.remove(v.key)
	}
}

// scan finds the copies in one part.
func (d cacheDir) scan(part int) (found []*entry) {
	list, err := os.ReadDir(d.part(part))
	if err != nil {
		return nil
	}
	names := map[string]bool{}
	for _, e := range list {
		names[e.Name()] = true
	}
	for _, e := range list {
		name, suffix, _ := strings.Cut(e.Name(), ".")
		number, err := strconv.ParseUint(name, 16, 64)
		k := Key(number)
		if err != nil || d.name(k) != filepath.Join(d.part(part), name) {
			continue // it is not the cache's
		}
		st, err := e.Info()
		switch {
		case err != nil:
		case suffix != "" && (!names[name] || suffix != sumsSuffix[1:]), suffix == "" && !names[name+sumsSuffix]:
			_ = os.Remove(filepath.Join(d.part(part), e.Name()))
		case suffix == "":
			used := st.ModTime()
			if s, ok := st.Sys().(*syscall.Stat_t); ok {
				used = time.Unix(s.Atim.Unix())
			}
			found = append(found, &entry{key: k, size: st.Size(), used: used.Unix()})
		}
	}
	return found
}
