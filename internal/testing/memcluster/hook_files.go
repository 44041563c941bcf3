package memcluster

import (
	"context"
	"errors"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
)

// clientReader has all exported methods of a client's reader, which TestHookedHasAllMethods checks.
type clientReader interface {
	client.Reader
	client.Viewer
	ReadAtContext(ctx context.Context, p []byte, off int64) (int, error)
	ViewContext(ctx context.Context, p []byte, off int64) (*client.View, error)
	Atime() eggs.Time
	File() eggs.InodeID
	Expect(from, to int64)
	OpenedAs(dir eggs.InodeID, name string)
}

// Create runs the hook first.
func (c *Hooked) Create(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Writer, error) {
	return c.CreateFile(ctx, dir, name, o)
}

// CreateFile runs the hook first.
func (c *Hooked) CreateFile(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.FileWriter, error) {
	return c.create(dir, name, o, func(o client.CreateOptions) (client.Writer, error) {
		return c.Client.Create(ctx, dir, name, o)
	})
}

// CreateCopy runs the hook first.
func (c *Hooked) CreateCopy(
	ctx context.Context, source *client.Attr, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Writer, error) {
	return c.create(dir, name, o, func(o client.CreateOptions) (client.Writer, error) {
		return c.Client.CreateCopy(ctx, source, dir, name, o)
	})
}

func (c *Hooked) create(
	dir eggs.InodeID, name string, o client.CreateOptions, create func(client.CreateOptions) (client.Writer, error),
) (client.FileWriter, error) {
	if err := c.hook.run("Create", dir, name); err != nil {
		return nil, err
	}
	if earlier, ok := o.Continues.(*hookedWriter); ok {
		o.Continues = earlier.FileWriter // the client recognizes only its own type
	}
	w, err := create(o)
	if err != nil {
		return nil, err
	}
	hooked := &hookedWriter{FileWriter: w.(client.FileWriter), hook: c.hook, dir: dir}
	hooked.name.Store(&name)
	return hooked, nil
}

type hookedWriter struct {
	client.FileWriter
	hook *Hook
	dir  eggs.InodeID
	name atomic.Pointer[string]
}

func (w *hookedWriter) run(op string) error { return w.hook.run(op, w.dir, *w.name.Load()) }

func (w *hookedWriter) Rename(name string) {
	w.name.Store(&name)
	w.FileWriter.Rename(name)
}

func (w *hookedWriter) Write(p []byte) (int, error) {
	if err := w.hook.run("Write", w.ID(), ""); err != nil {
		return 0, err
	}
	return w.FileWriter.Write(p)
}

// WriteShared cannot return an error, so it declines while the hook has a function. The caller then uses Write.
func (w *hookedWriter) WriteShared(b *erasure.Buffer) bool {
	f := w.hook.f.Load()
	return (f == nil || *f == nil) && w.FileWriter.WriteShared(b)
}

func (w *hookedWriter) FlashSpanBytes() int64 {
	return w.FileWriter.(interface{ FlashSpanBytes() int64 }).FlashSpanBytes()
}

func (w *hookedWriter) Reserve(ctx context.Context, dir eggs.InodeID, name string) error {
	if err := w.hook.run("Reserve", dir, name); err != nil {
		return err
	}
	return w.FileWriter.Reserve(ctx, dir, name)
}

func (w *hookedWriter) Save(ctx context.Context) error {
	if err := w.run("Save"); err != nil {
		return err
	}
	return w.FileWriter.Save(ctx)
}

// Archive has the client's two steps: the hook sees "Save", and then "Archive". What was saved outlasts an error.
func (w *hookedWriter) Archive(ctx context.Context) error {
	if w.Size() > 0 {
		err := w.Save(ctx)
		if err == nil || errors.Is(err, client.ErrContentLost) {
			err = w.run("Archive")
		}
		if err != nil {
			w.Leave()
			return err
		}
	}
	return w.FileWriter.Archive(ctx)
}

func (w *hookedWriter) Close(ctx context.Context) (eggs.InodeID, error) {
	if err := w.run("Close"); err != nil {
		return 0, err
	}
	replaced, err := w.FileWriter.Close(ctx)
	if err == nil {
		err = w.run("Closed")
	}
	return replaced, err
}

// Open runs the hook first.
func (c *Hooked) Open(ctx context.Context, id eggs.InodeID) (client.Reader, error) {
	if err := c.hook.run("Open", id, ""); err != nil {
		return nil, err
	}
	r, err := c.Client.Open(ctx, id)
	if err != nil {
		return nil, err
	}
	return hookedReader{r.(clientReader), c.hook, id}, nil
}

type hookedReader struct {
	clientReader
	hook *Hook
	id   eggs.InodeID
}

func (r hookedReader) ReadAt(p []byte, off int64) (int, error) {
	return r.ReadAtContext(context.Background(), p, off)
}

func (r hookedReader) ReadAtContext(ctx context.Context, p []byte, off int64) (int, error) {
	if err := r.hook.run("Read", r.id, ""); err != nil {
		return 0, err
	}
	return r.clientReader.ReadAtContext(ctx, p, off)
}

func (r hookedReader) View(p []byte, off int64) (*client.View, error) {
	return r.ViewContext(context.Background(), p, off)
}

func (r hookedReader) ViewContext(ctx context.Context, p []byte, off int64) (*client.View, error) {
	if err := r.hook.run("Read", r.id, ""); err != nil {
		return nil, err
	}
	return r.clientReader.ViewContext(ctx, p, off)
}
