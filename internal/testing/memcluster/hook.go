package memcluster

import (
	"context"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Call is one call of a client, as a hook sees it: with the inode or directory, and the name if there is one.
type Call struct {
	// Op is a method of Hooked, or one of a writer or reader: "Write", "Reserve", "Save", "Archive", "Close", "Read".
	// "Closed" follows a Close that has succeeded. Variants count as the plain method: FreshPolicies as "Policies",
	// ReadDirFiles as "ReadDir", CreateFile and CreateCopy as "Create".
	Op    string
	Inode eggs.InodeID
	Name  string
}

// Hook sees the calls of the clients that it wraps, and may fail or delay them. Unlike the faults of a World, it acts
// above the client's caches and retries. The zero value lets all calls pass.
type Hook struct {
	f atomic.Pointer[func(Call) error]
}

// Set has f called before each call. If f returns an error, the call fails with it. nil removes the function.
func (h *Hook) Set(f func(Call) error) { h.f.Store(&f) }

// Fail makes all calls of op fail. If name is not empty, only those for that name do.
func (h *Hook) Fail(op, name string, k eggs.Kind) {
	h.Set(func(c Call) error {
		if c.Op == op && (name == "" || c.Name == name) {
			return eggs.E("test", k, "")
		}
		return nil
	})
}

func (h *Hook) run(op string, id eggs.InodeID, name string) error {
	if f := h.f.Load(); f != nil && *f != nil {
		return (*f)(Call{op, id, name})
	}
	return nil
}

// Wrap returns c with the hook in front of it.
func (h *Hook) Wrap(c *client.Client) *Hooked { return &Hooked{c, h} }

// Hooked is a client behind a Hook. It has all methods of a client, and so do its writers and readers: a mount takes
// the same paths as with the client itself. Client documents the methods.
type Hooked struct {
	*client.Client
	hook *Hook
}

// Lookup runs the hook first.
func (c *Hooked) Lookup(ctx context.Context, dir eggs.InodeID, name string) (client.Entry, error) {
	if err := c.hook.run("Lookup", dir, name); err != nil {
		return client.Entry{}, err
	}
	return c.Client.Lookup(ctx, dir, name)
}

// Stat runs the hook first.
func (c *Hooked) Stat(ctx context.Context, id eggs.InodeID) (client.Attr, error) {
	if err := c.hook.run("Stat", id, ""); err != nil {
		return client.Attr{}, err
	}
	return c.Client.Stat(ctx, id)
}

// StatMany runs the hook first.
func (c *Hooked) StatMany(ctx context.Context, ids []eggs.InodeID) ([]client.Attr, error) {
	if err := c.hook.run("StatMany", 0, ""); err != nil {
		return nil, err
	}
	return c.Client.StatMany(ctx, ids)
}

// ReadDir runs the hook first.
func (c *Hooked) ReadDir(
	ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool,
) ([]client.Entry, eggs.InodeID, bool, error) {
	if err := c.hook.run("ReadDir", dir, ""); err != nil {
		return nil, 0, false, err
	}
	return c.Client.ReadDir(ctx, dir, after, limit, attrs)
}

// ReadDirFiles runs the hook first.
func (c *Hooked) ReadDirFiles(
	ctx context.Context, dir eggs.InodeID, after uint64, limit int,
) ([]client.Entry, eggs.InodeID, bool, error) {
	if err := c.hook.run("ReadDir", dir, ""); err != nil {
		return nil, 0, false, err
	}
	return c.Client.ReadDirFiles(ctx, dir, after, limit)
}

// Mkdir runs the hook first.
func (c *Hooked) Mkdir(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (client.Attr, error) {
	if err := c.hook.run("Mkdir", dir, name); err != nil {
		return client.Attr{}, err
	}
	return c.Client.Mkdir(ctx, dir, name, o)
}

// Rmdir runs the hook first.
func (c *Hooked) Rmdir(ctx context.Context, dir eggs.InodeID, name string) error {
	if err := c.hook.run("Rmdir", dir, name); err != nil {
		return err
	}
	return c.Client.Rmdir(ctx, dir, name)
}

// Unlink runs the hook first.
func (c *Hooked) Unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	if err := c.hook.run("Unlink", dir, name); err != nil {
		return err
	}
	return c.Client.Unlink(ctx, dir, name, target)
}

// Symlink runs the hook first.
func (c *Hooked) Symlink(
	ctx context.Context, dir eggs.InodeID, name, target string, o client.CreateOptions,
) (client.Attr, error) {
	if err := c.hook.run("Symlink", dir, name); err != nil {
		return client.Attr{}, err
	}
	return c.Client.Symlink(ctx, dir, name, target, o)
}

// Rename runs the hook first.
func (c *Hooked) Rename(
	ctx context.Context, fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string, noReplace bool,
) error {
	if err := c.hook.run("Rename", fromDir, from); err != nil {
		return err
	}
	return c.Client.Rename(ctx, fromDir, from, toDir, to, noReplace)
}

// Exchange runs the hook first.
func (c *Hooked) Exchange(ctx context.Context, dir eggs.InodeID, a, b string) error {
	if err := c.hook.run("Exchange", dir, a); err != nil {
		return err
	}
	return c.Client.Exchange(ctx, dir, a, b)
}

// SetAttr runs the hook first.
func (c *Hooked) SetAttr(ctx context.Context, id eggs.InodeID, s client.SetAttr) (client.Attr, error) {
	if err := c.hook.run("SetAttr", id, ""); err != nil {
		return client.Attr{}, err
	}
	return c.Client.SetAttr(ctx, id, s)
}

// SetXattr runs the hook first.
func (c *Hooked) SetXattr(
	ctx context.Context, id eggs.InodeID, name string, value []byte, create, replace bool,
) error {
	if err := c.hook.run("SetXattr", id, name); err != nil {
		return err
	}
	return c.Client.SetXattr(ctx, id, name, value, create, replace)
}

// RemoveXattr runs the hook first.
func (c *Hooked) RemoveXattr(ctx context.Context, id eggs.InodeID, name string) error {
	if err := c.hook.run("RemoveXattr", id, name); err != nil {
		return err
	}
	return c.Client.RemoveXattr(ctx, id, name)
}

// Policies runs the hook first.
func (c *Hooked) Policies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error) {
	if err := c.hook.run("Policies", dir, ""); err != nil {
		return eggs.Policies{}, err
	}
	return c.Client.Policies(ctx, dir)
}

// FreshPolicies runs the hook first.
func (c *Hooked) FreshPolicies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error) {
	if err := c.hook.run("Policies", dir, ""); err != nil {
		return eggs.Policies{}, err
	}
	return c.Client.FreshPolicies(ctx, dir)
}

// Quotas runs the hook first.
func (c *Hooked) Quotas(ctx context.Context, dir eggs.InodeID) ([]client.Quota, error) {
	if err := c.hook.run("Quotas", dir, ""); err != nil {
		return nil, err
	}
	return c.Client.Quotas(ctx, dir)
}

// StatFS runs the hook first.
func (c *Hooked) StatFS(ctx context.Context) (client.StatFS, error) {
	if err := c.hook.run("StatFS", 0, ""); err != nil {
		return client.StatFS{}, err
	}
	return c.Client.StatFS(ctx)
}

// Locate runs the hook first.
func (c *Hooked) Locate(
	ctx context.Context, dir eggs.InodeID, name string, known eggs.InodeID, isVersion func(*client.Attr) bool,
) (client.Location, error) {
	if err := c.hook.run("Locate", dir, name); err != nil {
		return client.Location{}, err
	}
	return c.Client.Locate(ctx, dir, name, known, isVersion)
}

// ChangeXattr runs the hook first.
func (c *Hooked) ChangeXattr(ctx context.Context, id eggs.InodeID, change *wire.SetXattr) error {
	op := "SetXattr"
	if change.Remove {
		op = "RemoveXattr"
	}
	if err := c.hook.run(op, id, change.Name); err != nil {
		return err
	}
	return c.Client.ChangeXattr(ctx, id, change)
}

// OpenNoAtime runs the hook first.
func (c *Hooked) OpenNoAtime(ctx context.Context, id eggs.InodeID) (client.Reader, error) {
	if err := c.hook.run("Open", id, ""); err != nil {
		return nil, err
	}
	r, err := c.Client.OpenNoAtime(ctx, id)
	if err != nil {
		return nil, err
	}
	return hookedReader{r.(clientReader), c.hook, id}, nil
}
