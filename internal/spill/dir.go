package spill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

// DefaultMemory is how many bytes a Sorter or a Buffer keeps in memory: 131,072 records. A sort of 1,024 times as many
// still takes one merge pass.
const DefaultMemory = 4 << 20

// tinyMemory replaces DefaultMemory in tests of tiny bounds: 16 records.
const tinyMemory = 512

// Config says where temporary files go.
type Config struct {
	Path   string       // a directory; "": os.TempDir()
	Memory int          // bytes of each Sorter and Buffer; 0: DefaultMemory
	Allow  func() error // called before each write, which it may refuse; may be nil
	// Optional keeps everything in memory if no file can be created, as on a read-only root.
	Optional bool
}

// Dir is the temporary storage of one job. Several goroutines may use it. A nil Dir keeps everything in memory.
type Dir struct {
	ctx      context.Context
	cfg      Config
	hasFiles func() bool // false only if cfg.Optional

	mu  sync.Mutex
	err error
}

// New returns a Dir that fails with Kind Canceled once ctx ends. It touches no file until one is needed.
func New(ctx context.Context, cfg Config) *Dir {
	cfg.Path = cmp.Or(cfg.Path, os.TempDir())
	cfg.Memory = cmp.Or(cfg.Memory, max(capacity.Of(DefaultMemory), tinyMemory))
	return &Dir{ctx: ctx, cfg: cfg, hasFiles: sync.OnceValue(func() bool {
		return !cfg.Optional || unix.Access(cfg.Path, unix.W_OK|unix.X_OK) == nil
	})}
}

// spills reports whether so many bytes in memory have to go to a file.
func (d *Dir) spills(bytes int) bool { return d != nil && bytes >= d.cfg.Memory && d.hasFiles() }

// Err returns the first failure. Kinds: NoSpace, IO, Canceled.
func (d *Dir) Err() error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.ctx.Err(); d.err == nil && err != nil {
		return &eggs.Error{Op: "spill.Dir", Kind: eggs.Canceled, Err: err}
	}
	return d.err
}

// ok records err if it is the first failure, and reports whether there was none so far.
func (d *Dir) ok(err error) bool {
	if err == nil {
		return d.Err() == nil
	}
	kind := eggs.IO
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, eggs.NoSpace) {
		kind = eggs.NoSpace
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err // nobody can find the file by its name
	}
	if errors.Is(err, fs.ErrNotExist) { // a walk would take that for a directory that was removed meanwhile
		err = errors.New(err.Error())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err == nil {
		d.err = &eggs.Error{Op: "spill.Dir", Kind: kind, Err: fmt.Errorf("temporary file in %s: %w", d.cfg.Path, err)}
	}
	return false
}

// file is a temporary file, which the first append creates.
type file struct {
	dir  *Dir
	f    *os.File
	size int64
}

func (f *file) append(b []byte) bool {
	if f.dir.Err() != nil || f.dir.cfg.Allow != nil && !f.dir.ok(f.dir.cfg.Allow()) {
		return false
	}
	if f.f == nil {
		var err error
		if f.f, err = os.CreateTemp(f.dir.cfg.Path, ".eggs-spill-"); err == nil {
			err = os.Remove(f.f.Name())
		}
		if !f.dir.ok(err) {
			return false
		}
	}
	n, err := f.f.WriteAt(b, f.size)
	f.size += int64(n)
	return f.dir.ok(err)
}

func (f *file) readAt(b []byte, offset int64) bool {
	_, err := f.f.ReadAt(b, offset)
	return f.dir.ok(err)
}

func (f *file) close() {
	if f.f != nil {
		f.f.Close() // its content is no longer needed
	}
	f.f, f.size = nil, 0
}
