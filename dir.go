package eggsfs

import (
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
)

// dirPage is how many entries one request asks for, and for how many attributes the next does.
const dirPage = 4096

// dir is a directory that is open for reading.
type dir struct {
	f    *FS
	info info
	path string

	mu     sync.Mutex
	closed bool
	next   []fs.DirEntry // read, and not returned yet
	after  uint64        // the cursor after which the next page begins
	end    bool          // there is no next page
}

var _ fs.ReadDirFile = (*dir)(nil)

func newDir(f *FS, name string, a client.Attr) *dir {
	return &dir{f: f, info: info{path.Base(name), a}, path: name}
}

// Stat describes the directory as it was when it was opened.
func (d *dir) Stat() (fs.FileInfo, error) { return &d.info, nil }

func (d *dir) Read([]byte) (int, error) { return 0, d.f.fail("read", d.path, eggs.IsDir) }

func (d *dir) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return &fs.PathError{Op: "close", Path: d.path, Err: fs.ErrClosed}
	}
	d.closed = true
	return nil
}

// ReadDir returns up to n of the entries that follow, in the directory's own order; if n is not positive, all, sorted
// by name.
func (d *dir) ReadDir(n int) ([]fs.DirEntry, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, &fs.PathError{Op: "readdir", Path: d.path, Err: fs.ErrClosed}
	}
	var err error
	for err == nil && !d.end && (n <= 0 || len(d.next) == 0) {
		err = d.read()
	}
	list := d.next
	switch {
	case n <= 0:
		slices.SortFunc(list, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	case err == nil && len(list) == 0:
		return nil, io.EOF
	default:
		list = list[:min(n, len(list))]
	}
	d.next = d.next[len(list):]
	return list, d.f.fail("readdir", d.path, err)
}

// read asks for the next page. mu is held.
func (d *dir) read() error {
	entries, _, end, err := d.f.c.ReadDir(d.f.ctx, d.info.a.ID, d.after, dirPage, false)
	if err != nil {
		return err
	}
	d.end = end || len(entries) == 0
	p := &page{f: d.f, ids: make([]eggs.InodeID, len(entries))}
	d.next = slices.Grow(d.next, len(entries))
	for i, e := range entries {
		d.after, p.ids[i] = e.Cursor, e.Target
		d.next = append(d.next, &entry{e.Name, p, i, e.Erased})
	}
	return nil
}

// page is a part of a listing. The attributes of all its entries are fetched together on first use, since a caller that
// reads one usually reads others.
type page struct {
	f   *FS
	ids []eggs.InodeID

	mu    sync.Mutex
	attrs []client.Attr
}

func (p *page) attr(i int) (client.Attr, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.attrs == nil {
		attrs, err := p.f.c.StatMany(p.f.ctx, p.ids)
		if err == nil {
			err = client.RefreshUsage(p.f.ctx, p.f.c, attrs)
		}
		if err != nil {
			return client.Attr{}, err
		}
		p.attrs = attrs
	}
	if p.attrs[i].ID == 0 {
		return client.Attr{}, eggs.NotExist
	}
	return p.attrs[i], nil
}

// entry is an entry of a directory.
type entry struct {
	name     string
	page     *page
	i        int // in the page
	isErased bool
}

func (e *entry) Name() string      { return e.name }
func (e *entry) Type() fs.FileMode { return typeOf(e.page.ids[e.i]) }
func (e *entry) IsDir() bool       { return e.Type() == fs.ModeDir }
func (e *entry) String() string    { return fs.FormatDirEntry(e) }

func (e *entry) Info() (fs.FileInfo, error) {
	a, err := e.page.attr(e.i)
	if e.isErased { // programs skip what does not exist
		err = &eggs.Error{Kind: eggs.IO, Err: history.ErrErased}
	}
	if err != nil {
		return nil, e.page.f.fail("lstat", e.name, err)
	}
	return &info{e.name, a}, nil
}

// info describes a file, symlink or directory.
type info struct {
	name string
	a    client.Attr
}

func (i *info) Name() string       { return i.name }
func (i *info) Size() int64        { return i.a.Size }
func (i *info) ModTime() time.Time { return i.a.Mtime.Std() }
func (i *info) IsDir() bool        { return i.a.ID.IsDir() }
func (i *info) String() string     { return fs.FormatFileInfo(i) }

// Sys returns a copy of the attributes, whose maps and slices the cache may share.
func (i *info) Sys() any {
	a := i.a
	a.Xattrs, a.Holes, a.Policies = maps.Clone(a.Xattrs), slices.Clone(a.Holes), proto.CloneOf(a.Policies)
	for name, value := range a.Xattrs {
		a.Xattrs[name] = slices.Clone(value)
	}
	return &a
}

// Mode returns all permissions for a symlink, as on any system: those of its target count.
func (i *info) Mode() fs.FileMode {
	if i.a.ID.Kind() == eggs.KindSymlink {
		return fs.ModeSymlink | fs.ModePerm
	}
	return typeOf(i.a.ID) | modeOf(i.a.Mode)
}

func typeOf(id eggs.InodeID) fs.FileMode {
	switch id.Kind() {
	case eggs.KindDirectory:
		return fs.ModeDir
	case eggs.KindSymlink:
		return fs.ModeSymlink
	}
	return 0
}

// special are the permission bits that io/fs has at other places than the system.
var special = map[fs.FileMode]uint32{
	fs.ModeSetuid: syscall.S_ISUID, fs.ModeSetgid: syscall.S_ISGID, fs.ModeSticky: syscall.S_ISVTX,
}

// modeOf returns the permissions in bits of the system as io/fs has them.
func modeOf(bits uint32) fs.FileMode {
	mode := fs.FileMode(bits) & fs.ModePerm
	for m, bit := range special {
		if bits&bit != 0 {
			mode |= m
		}
	}
	return mode
}

// bitsOf is the reverse of modeOf.
func bitsOf(mode fs.FileMode) uint32 {
	bits := uint32(mode.Perm())
	for m, bit := range special {
		if mode&m != 0 {
			bits |= bit
		}
	}
	return bits
}
