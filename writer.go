package eggsfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Writer writes a file. The content is invisible until Close, which publishes it atomically and durably. Abort discards
// it, and does nothing after Close. So half a file never appears, whatever fails:
//
//	w, err := fsys.Create("data/new.csv")
//	if err != nil {
//		return err
//	}
//	defer w.Abort()
//	if _, err := io.Copy(w, source); err != nil {
//		return err
//	}
//	return w.Close()
type Writer struct {
	f    *FS
	path string
	w    client.Writer
	stop func() bool // stops watching the context

	mu     sync.Mutex
	closed bool
}

var _ io.WriteCloser = (*Writer)(nil)

// Create begins a file. If there is one of that name, [Writer.Close] replaces its content, and the file keeps its
// permissions and owner. A new file has the permissions 0644, or those of its directory's default ACL. Until Close or
// Abort its directory is not empty. Of a file with hard links it replaces only this name.
func (f *FS) Create(name string) (*Writer, error) { return f.create(name, fileOptions()) }

// CreateExclusive is Create that fails with [fs.ErrExist] if the name is taken, also by a file that another caller has
// begun with CreateExclusive. So of many callers one succeeds.
func (f *FS) CreateExclusive(name string) (*Writer, error) {
	dir, last, err := f.parent(name)
	if err != nil {
		return nil, f.fail("create", name, err)
	}
	o := fileOptions()
	o.Exclusive = true
	return f.writer(name, dir, last, o)
}

// WriteFile writes a file as [FS.Create] does. A new file has the permissions perm.
func (f *FS) WriteFile(name string, data []byte, perm fs.FileMode) error {
	o := options(perm)
	o.Unregistered = true // the content is complete, and is linked at once
	w, err := f.create(name, o)
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(data); err != nil {
		return err
	}
	return w.Close()
}

func (f *FS) create(name string, o client.CreateOptions) (*Writer, error) {
	dir, last, old, err := f.resolve(name)
	if err != nil {
		return nil, f.fail("create", name, err)
	}
	if old != nil {
		keepAccess(&o, old)
	}
	w, err := f.writer(name, dir, last, o)
	if err == nil && old != nil {
		w.w.SetXattrs(old.Xattrs)
	}
	return w, err
}

// resolve returns where a file of a name is, or will be, and its attributes if it is there. It follows symlinks, also
// one to a file that is not there yet.
func (f *FS) resolve(name string) (dir eggs.InodeID, last string, old *client.Attr, err error) {
	if dir, last, err = f.parent(name); err != nil {
		return 0, "", nil, err
	}
	at := f.full(name)
	for range maxLinks {
		e, err := f.c.Lookup(f.ctx, dir, last)
		switch {
		case errors.Is(err, eggs.NotExist):
			return dir, last, nil, nil
		case err != nil:
			return 0, "", nil, err
		case e.Target.IsDir():
			return 0, "", nil, eggs.IsDir
		case e.Target.Kind() != eggs.KindSymlink:
			return dir, last, e.Attr, nil
		}
		at = target(at, e.Attr.Symlink)
		if dir, last, err = f.parentAt(at); err != nil {
			return 0, "", nil, err
		}
		if last == "" || last == ".." {
			return 0, "", nil, eggs.IsDir
		}
	}
	return 0, "", nil, tooManyLinks(f.full(name))
}

func (f *FS) writer(name string, dir eggs.InodeID, last string, o client.CreateOptions) (*Writer, error) {
	w, err := f.c.Create(f.ctx, dir, last, o)
	if err != nil {
		return nil, f.fail("create", name, err)
	}
	return &Writer{f: f, path: name, w: w, stop: context.AfterFunc(f.ctx, w.Abort)}, nil
}

// Write appends to the file. Much of it is sent later, so an error may be that of an earlier Write.
func (w *Writer) Write(p []byte) (int, error) {
	n, err := w.w.Write(p)
	if err != nil && w.ended(false) {
		return n, w.errClosed("write")
	}
	return n, w.f.fail("write", w.path, err)
}

// Chmod changes the permissions that the file will have.
func (w *Writer) Chmod(mode fs.FileMode) error {
	if w.ended(false) {
		return w.errClosed("chmod")
	}
	bits := bitsOf(mode)
	w.w.SetAttr(client.SetAttr{Mode: &bits})
	return nil
}

// Close makes the file visible under its name. When it returns nil, the file is durable. After an error everything is
// as before Create, unless the error is [eggs.Indeterminate].
func (w *Writer) Close() error {
	if w.ended(true) {
		return w.errClosed("close")
	}
	defer w.stop()
	_, err := w.w.Close(w.f.ctx)
	return w.f.fail("close", w.path, err)
}

// Abort discards the file. After Close it does nothing.
func (w *Writer) Abort() {
	if !w.ended(true) {
		w.stop()
		w.w.Abort()
	}
}

// ended reports whether the writer has ended. With end it ends now.
func (w *Writer) ended(end bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	was := w.closed
	w.closed = was || end
	return was
}

func (w *Writer) errClosed(op string) error {
	return &fs.PathError{Op: op, Path: w.path, Err: fs.ErrClosed}
}
