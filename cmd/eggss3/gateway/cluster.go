package gateway

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/history"
)

// cluster wraps the client library: the server reuses the memory of a request after the response, and the client
// library keeps names for as long as their directory is leased. So each name is copied here. Readers and writers
// get the request's user of flow control.
type cluster struct{ *client.Client }

func (c cluster) History() history.History { return history.Of(c.Client) }

func (c cluster) Lookup(ctx context.Context, dir eggs.InodeID, name string) (client.Entry, error) {
	return c.Client.Lookup(ctx, dir, strings.Clone(name))
}

func (c cluster) Walk(ctx context.Context, path string) (client.Attr, error) {
	return c.Client.Walk(ctx, strings.Clone(path))
}

func (c cluster) Mkdir(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Attr, error) {
	return c.Client.Mkdir(ctx, dir, strings.Clone(name), o)
}

func (c cluster) Rmdir(ctx context.Context, dir eggs.InodeID, name string) error {
	return c.Client.Rmdir(ctx, dir, strings.Clone(name))
}

func (c cluster) RmdirPlain(ctx context.Context, dir eggs.InodeID, name string) error {
	return c.Client.RmdirPlain(ctx, dir, strings.Clone(name))
}

func (c cluster) Unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	return c.Client.Unlink(ctx, dir, strings.Clone(name), target)
}

func (c cluster) Rename(
	ctx context.Context, fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string, noReplace bool,
) error {
	return c.Client.Rename(ctx, fromDir, strings.Clone(from), toDir, strings.Clone(to), noReplace)
}

func (c cluster) Create(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Writer, error) {
	return c.Client.Create(asFlowUser(ctx), dir, strings.Clone(name), o)
}

func (c cluster) CreateCopy(
	ctx context.Context, source *client.Attr, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Writer, error) {
	return c.Client.CreateCopy(asFlowUser(ctx), source, dir, strings.Clone(name), o)
}

func (c cluster) Open(ctx context.Context, id eggs.InodeID) (client.Reader, error) {
	return c.Client.Open(asFlowUser(ctx), id)
}

func (c cluster) Undelete(ctx context.Context, dir eggs.InodeID, v client.Version, as string, replace bool) error {
	v.Name = strings.Clone(v.Name)
	return c.Client.Undelete(ctx, dir, v, strings.Clone(as), replace)
}

func (c cluster) SetXattr(
	ctx context.Context, id eggs.InodeID, name string, value []byte, create, replace bool,
) error {
	return c.Client.SetXattr(ctx, id, strings.Clone(name), slices.Clone(value), create, replace)
}

// readSmall returns the contents of a file with settings, up to settingsMax bytes.
func (c cluster) readSmall(ctx context.Context, file eggs.InodeID) ([]byte, error) {
	r, err := c.Open(ctx, file)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b := make([]byte, min(r.Size(), settingsMax))
	if _, err := r.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return b, nil
}

// writeSmall writes a file with the contents b and the attributes x.
func (c cluster) writeSmall(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions, b []byte, x map[string][]byte,
) error {
	w, err := c.Create(ctx, dir, name, o)
	if err != nil {
		return err
	}
	w.SetXattrs(x)
	if _, err = w.Write(b); err == nil {
		_, err = w.Close(ctx)
	}
	if err != nil {
		w.Abort()
	}
	return err
}
