package filecache

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

func init() { scanWait = wait.Limit } // tests expect a new cache to know its copies

// originals are files in memory.
type originals struct {
	*testing.T
	mu     sync.Mutex
	files  map[Key][]byte
	read   atomic.Int64 // bytes that were read of them
	opened atomic.Int64 // how often the cache has opened one
	away   atomic.Bool  // they cannot be read
	log    bytes.Buffer
	dir    string
}

type original struct {
	all     *originals
	content []byte
}

func (o original) Size() int64  { return int64(len(o.content)) }
func (o original) Close() error { return nil }

func (o original) ReadAt(p []byte, off int64) (int, error) {
	if o.all.away.Load() {
		return 0, errors.New("the original is away")
	}
	n, err := bytes.NewReader(o.content).ReadAt(p, off)
	o.all.read.Add(int64(n))
	return n, err
}

func (o *originals) open(k Key) original {
	o.mu.Lock()
	defer o.mu.Unlock()
	return original{o, o.files[k]}
}

func newOriginals(t *testing.T) *originals {
	return &originals{T: t, files: map[Key][]byte{}, dir: t.TempDir()}
}

// make makes a file with random bytes.
func (o *originals) make(k Key, size int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.files[k] = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(k)}).Read(o.files[k]) // it never fails
}

// cache opens a cache of so many bytes in the directory that all caches of a test share.
func (o *originals) cache(size int64) *Cache {
	o.Helper()
	c, err := New(Config{
		Dir: o.dir, Name: "c", Size: size, Logger: slog.New(slog.NewTextHandler(&o.log, nil)),
		Open: func(_ context.Context, k Key) (OriginalCloser, error) {
			o.opened.Add(1)
			return o.open(k), nil
		},
	})
	require.NoError(o, err)
	o.Cleanup(c.Close)
	return c
}

// reads reads a file to its end, as the kernel does, and checks every byte.
func (o *originals) reads(c *Cache, k Key) {
	o.Helper()
	f, from := c.Open(k), o.open(k)
	defer f.Close()
	var got []byte
	for buf := make([]byte, 100_000); ; {
		n, err := f.ReadAt(buf, int64(len(got)), from)
		got = append(got, buf[:n]...)
		if err == io.EOF {
			break
		}
		if err != nil {
			o.Fatalf("file %d at %d: %v", k, len(got), err)
		}
	}
	if !bytes.Equal(got, from.content) {
		o.Fatalf("file %d has other bytes", k)
	}
}

// awaitFills waits until no copy is being made.
func (o *originals) awaitFills(c *Cache) {
	o.Helper()
	wait.Until(o, "no file is open", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.open) == 0
	})
}

// cached reports whether there is a copy, and checks that it is read without the original.
func (o *originals) cached(c *Cache, k Key) bool {
	o.Helper()
	o.awaitFills(c)
	c.mu.Lock()
	e := c.copies.byKey[k]
	c.mu.Unlock()
	if e == nil {
		return false
	}
	o.away.Store(true)
	defer o.away.Store(false)
	o.reads(c, k)
	return true
}

func (o *originals) warm(c *Cache, k Key) {
	o.Helper()
	if have, size, err := c.Warm(o.Context(), k, time.Minute); err != nil || have != size {
		o.Fatalf("file %d: %d of %d bytes, %v", k, have, size, err)
	}
}

const mib = 1 << 20

// The second reading makes the copy, and costs the originals no more than itself.
func TestSecondReading(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(100 * mib)
	sizes := []int{TinySize + 1, blockSize, blockSize + 1, 3*mib + 5, directSize + 5}
	for i, size := range sizes {
		k := Key(i + 1)
		o.make(k, size)
		o.reads(c, k)
		if o.cached(c, k) {
			t.Errorf("%d bytes: cached after the first reading", size)
		}
		o.read.Store(0)
		o.reads(c, k)
		if !o.cached(c, k) {
			t.Errorf("%d bytes: not cached after the second reading", size)
		}
		f := c.Open(k)
		if f.Trusted() == nil {
			t.Errorf("%d bytes: the copy is not trusted", size)
		}
		f.Close()
		if n := o.read.Load(); n > int64(size+size/100_000*blockSize+blockSize) {
			t.Errorf("%d bytes: the second reading read %d", size, n)
		}
	}
	o.make(9, TinySize)
	for range 3 {
		o.reads(c, 9)
	}
	if o.cached(c, 9) {
		t.Error("a small file is cached")
	}
}

// A file that the kernel has in memory is opened, and nobody reads from the mount.
func TestOpenedAgain(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(100 * mib)
	o.make(1, 2*mib)
	o.reads(c, 1)
	c.Open(1).Close()
	if !o.cached(c, 1) {
		t.Error("not cached")
	}
	o.make(2, TinySize)
	o.reads(c, 2)
	o.opened.Store(0)
	c.Open(2).Close()
	o.awaitFills(c)
	if o.opened.Load() > 0 {
		t.Error("the original of a file that is never kept was opened")
	}
}

// A program keeps a file open, and reads it repeatedly.
func TestReadAgainWhileOpen(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(100 * mib)
	o.make(1, 2*mib)
	f, from := c.Open(1), o.open(1)
	buf := make([]byte, mib)
	for range 3 {
		for off := range int64(2) {
			_, err := f.ReadAt(buf, off*mib, from)
			require.NoError(t, err)
		}
	}
	f.Close()
	if !o.cached(c, 1) {
		t.Error("not cached")
	}
}

// A restart finds the copies, checks them before it trusts them, and removes what is left of others. What was damaged
// meanwhile is fetched again.
func TestRestart(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(100 * mib)
	for k := range Key(4) {
		o.make(k, mib+int(k))
		o.warm(c, k)
	}
	c.Close()
	for name, bad := range map[string]func(path string) error{
		c.cacheDir.name(1): func(path string) error {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			if err == nil {
				_, err = f.WriteAt([]byte("damage"), 3*blockSize)
				f.Close()
			}
			return err
		},
		c.cacheDir.name(2) + sumsSuffix: func(path string) error { return os.Truncate(path, 100) },
		c.cacheDir.name(3) + sumsSuffix: os.Remove,
		c.cacheDir.name(4) + newSuffix:  func(path string) error { return os.WriteFile(path, nil, 0o600) },
	} {
		require.NoError(t, bad(name))
	}
	c = o.cache(100 * mib)
	for _, name := range []string{c.cacheDir.name(3), c.cacheDir.name(4) + newSuffix} {
		if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is still there: %v", name, err)
		}
	}
	f := c.Open(0)
	if f.Trusted() != nil {
		t.Error("a copy is trusted after a restart")
	}
	f.Close()
	if !o.cached(c, 0) {
		t.Error("a copy was not found")
	}
	f = c.Open(0)
	if f.Trusted() == nil {
		t.Error("a copy is not trusted after it was read")
	}
	f.Close()
	for k := Key(1); k < 4; k++ {
		o.reads(c, k)
		if k < 3 && !o.cached(c, k) {
			t.Errorf("file %d was not fetched again", k)
		}
	}
	if n := strings.Count(o.log.String(), "damaged"); n != 1 {
		t.Errorf("%d lines about damage:\n%s", n, &o.log)
	}
}

// A copy that somebody writes into is noticed when it is opened next, without a restart.
func TestDamageWhileRunning(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(100 * mib)
	o.make(1, mib)
	o.warm(c, 1)
	filled, err := os.Stat(c.cacheDir.name(1))
	require.NoError(t, err)
	wait.Until(t, "a write falls in a later tick of the file system's clock", func() bool {
		require.NoError(t, os.WriteFile(c.cacheDir.name(1), make([]byte, mib), 0o600))
		damaged, err := os.Stat(c.cacheDir.name(1))
		return err == nil && !damaged.ModTime().Equal(filled.ModTime())
	})
	f := c.Open(1)
	if f.Trusted() != nil {
		t.Error("a damaged copy is trusted")
	}
	f.Close()
	o.reads(c, 1)
	if !o.cached(c, 1) {
		t.Error("it was not fetched again")
	}
	require.NoError(t, os.Remove(c.cacheDir.name(1)))
	o.reads(c, 1)
}

// The least recently used copies are evicted, also after a restart, and a file that is open stays.
func TestLeastUsed(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(4*mib + mib/2)
	for k := range Key(4) {
		o.make(k, mib)
		o.warm(c, k)
	}
	c.Open(0).Close()
	open := c.Open(1)
	o.make(4, mib)
	o.warm(c, 4)
	open.Close()
	for k, want := range map[Key]bool{0: true, 1: true, 2: false, 3: true, 4: true} {
		if _, err := os.Stat(c.cacheDir.name(k)); (err == nil) != want {
			t.Errorf("file %d: %v, want it there: %v", k, err, want)
		}
	}
	now := time.Now()
	for i, k := range []Key{3, 0, 4, 1} {
		c.cacheDir.touch(k, now.Add(time.Duration(i)*time.Minute))
	}
	c.Close()
	c = o.cache(2*mib + mib/2)
	for k, want := range map[Key]bool{0: false, 1: true, 3: false, 4: true} {
		if got := o.cached(c, k); got != want {
			t.Errorf("file %d after a restart: there %v, want %v", k, got, want)
		}
	}
	o.make(5, 3*mib)
	if _, _, err := c.Warm(t.Context(), 5, time.Minute); eggs.KindOf(err) != eggs.TooLarge {
		t.Errorf("a file larger than the cache: %v", err)
	}
	if !o.cached(c, 1) {
		t.Error("others were evicted for a file that is larger than the cache")
	}
}

// A job that reads more than the cache holds, repeatedly, finds a part of it.
func TestWorkingSetExceedsCapacity(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(4*mib + mib/2)
	for k := range Key(6) {
		o.make(k, mib)
	}
	for range 4 {
		o.read.Store(0)
		for k := range Key(6) {
			o.reads(c, k)
			o.awaitFills(c)
		}
	}
	if n := o.read.Load(); n != 2*mib {
		t.Errorf("the fourth reading read %d bytes of the originals, not those of two files", n)
	}
}

// Two mounts do not share a directory.
func TestInUse(t *testing.T) {
	o := newOriginals(t)
	o.cache(mib)
	if _, err := New(Config{Dir: o.dir, Name: "c", Size: mib}); eggs.KindOf(err) != eggs.InUse {
		t.Errorf("a second cache in the folder: %v", err)
	}
	other, err := New(Config{Dir: o.dir, Name: "d", Size: mib})
	if err != nil {
		t.Fatalf("another cluster's cache: %v", err)
	}
	other.Close()
	st, err := os.Stat(filepath.Join(o.dir, "c"))
	if err != nil || st.Mode().Perm() != 0o700 {
		t.Errorf("the folder: %v, %v", st, err)
	}
}

// A disk that is full or fails stops no reader, and is logged once.
func TestFullDisk(t *testing.T) {
	needs.Root(t)
	o := newOriginals(t)
	require.NoError(t, syscall.Mount("none", o.dir, "tmpfs", 0, "size=4m"))
	defer syscall.Unmount(o.dir, syscall.MNT_DETACH)
	c := o.cache(100 * mib)
	defer c.Close()
	o.make(9, 5*mib)
	if _, _, err := c.Warm(t.Context(), 9, time.Minute); eggs.KindOf(err) != eggs.NoSpace {
		t.Errorf("warming a file that is larger than the disk: %v", err)
	}
	for k := range Key(6) {
		o.make(k, mib+mib/2)
		for range 3 {
			o.reads(c, k)
			o.awaitFills(c)
		}
	}
	if !o.cached(c, 5) || o.cached(c, 0) {
		t.Error("the newest files are not those that are cached")
	}
	if n := strings.Count(o.log.String(), "is full"); n != 1 {
		t.Errorf("%d lines about the full disk:\n%s", n, &o.log)
	}
	o.make(7, mib)
	require.NoError(t, errors.Join(os.RemoveAll(c.cacheDir.part(7)), os.WriteFile(c.cacheDir.part(7), nil, 0o600)))
	for range 3 {
		o.reads(c, 7)
	}
	if _, _, err := c.Warm(t.Context(), 7, time.Minute); eggs.KindOf(err) != eggs.NoSpace {
		t.Errorf("warming on a disk that fails: %v", err)
	}
	if !o.cached(c, 5) {
		t.Error("a copy is gone")
	}
}

// Many read many files at the same time, some of them the same, in a cache that is too small for all.
func TestConcurrentReaders(t *testing.T) {
	o := newOriginals(t)
	c := o.cache(3 * mib)
	for k := range Key(20) {
		o.make(k, 20_000*int(k+1))
	}
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			for n := range Key(100) {
				o.reads(c, (n*7+Key(i))%20)
			}
		})
	}
	wg.Wait()
	o.awaitFills(c)
	c.mu.Lock()
	defer c.mu.Unlock()
	var sum int64
	for _, e := range c.copies.byKey {
		sum += costOf(e.size)
	}
	if sum != c.used || sum > 3*mib || sum == 0 || c.fills != 0 {
		t.Errorf("%d bytes are cached, %d counted, with %d fills", sum, c.used, c.fills)
	}
}
