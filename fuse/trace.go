package fuse

import (
	"context"
	"log/slog"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

// traced logs every request to the cluster, for --debug. It does not log reads and writes of content, but publishes.
type traced struct {
	vfs.Backend
	log *slog.Logger
}

func (t traced) ReadDirFiles(
	ctx context.Context, dir eggs.InodeID, after uint64, limit int,
) (list []client.Entry, owner eggs.InodeID, end bool, err error) {
	defer t.done("readdir", dir, "", time.Now(), &err)
	return t.Backend.ReadDirFiles(ctx, dir, after, limit)
}

func (t traced) done(op string, id eggs.InodeID, name string, start time.Time, err *error) {
	args := []any{"inode", id, "took", time.Since(start)}
	if name != "" {
		args = append(args, "name", name)
	}
	if *err != nil {
		args = append(args, "err", *err)
	}
	t.log.Debug(op, args...)
}

func (t traced) Lookup(ctx context.Context, dir eggs.InodeID, name string) (e client.Entry, err error) {
	defer t.done("lookup", dir, name, time.Now(), &err)
	return t.Backend.Lookup(ctx, dir, name)
}

func (t traced) Stat(ctx context.Context, id eggs.InodeID) (a client.Attr, err error) {
	defer t.done("stat", id, "", time.Now(), &err)
	return t.Backend.Stat(ctx, id)
}

func (t traced) StatMany(ctx context.Context, ids []eggs.InodeID) (a []client.Attr, err error) {
	defer t.done("stat many", 0, "", time.Now(), &err)
	return t.Backend.StatMany(ctx, ids)
}

func (t traced) ReadDir(
	ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool,
) (list []client.Entry, owner eggs.InodeID, end bool, err error) {
	defer t.done("readdir", dir, "", time.Now(), &err)
	return t.Backend.ReadDir(ctx, dir, after, limit, attrs)
}

func (t traced) Mkdir(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (a client.Attr, err error) {
	defer t.done("mkdir", dir, name, time.Now(), &err)
	return t.Backend.Mkdir(ctx, dir, name, o)
}

func (t traced) Rmdir(ctx context.Context, dir eggs.InodeID, name string) (err error) {
	defer t.done("rmdir", dir, name, time.Now(), &err)
	return t.Backend.Rmdir(ctx, dir, name)
}

func (t traced) Unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) (err error) {
	defer t.done("unlink", dir, name, time.Now(), &err)
	return t.Backend.Unlink(ctx, dir, name, target)
}

func (t traced) Symlink(
	ctx context.Context, dir eggs.InodeID, name, target string, o client.CreateOptions,
) (a client.Attr, err error) {
	defer t.done("symlink", dir, name, time.Now(), &err)
	return t.Backend.Symlink(ctx, dir, name, target, o)
}

func (t traced) Exchange(ctx context.Context, dir eggs.InodeID, a, b string) (err error) {
	defer t.done("exchange", dir, a, time.Now(), &err)
	return t.Backend.Exchange(ctx, dir, a, b)
}

func (t traced) Rename(
	ctx context.Context, fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string, noReplace bool,
) (err error) {
	defer t.done("rename", fromDir, from, time.Now(), &err)
	return t.Backend.Rename(ctx, fromDir, from, toDir, to, noReplace)
}

func (t traced) SetAttr(ctx context.Context, id eggs.InodeID, s client.SetAttr) (a client.Attr, err error) {
	defer t.done("setattr", id, "", time.Now(), &err)
	return t.Backend.SetAttr(ctx, id, s)
}

func (t traced) SetXattr(
	ctx context.Context, id eggs.InodeID, name string, value []byte, create, replace bool,
) (err error) {
	defer t.done("setxattr", id, name, time.Now(), &err)
	return t.Backend.SetXattr(ctx, id, name, value, create, replace)
}

func (t traced) RemoveXattr(ctx context.Context, id eggs.InodeID, name string) (err error) {
	defer t.done("removexattr", id, name, time.Now(), &err)
	return t.Backend.RemoveXattr(ctx, id, name)
}

func (t traced) CreateFile(
	ctx context.Context, dir eggs.InodeID, name string, o client.CreateOptions,
) (w vfs.Writer, err error) {
	defer t.done("create", dir, name, time.Now(), &err)
	return t.Backend.CreateFile(ctx, dir, name, o)
}

func (t traced) OpenNoAtime(ctx context.Context, id eggs.InodeID) (r client.Reader, err error) {
	defer t.done("open", id, "", time.Now(), &err)
	return t.Backend.OpenNoAtime(ctx, id)
}

func (t traced) ChangeXattr(ctx context.Context, id eggs.InodeID, change *client.XattrChange) (err error) {
	op := "setxattr"
	if change.Remove {
		op = "removexattr"
	}
	defer t.done(op, id, change.Name, time.Now(), &err)
	return t.Backend.ChangeXattr(ctx, id, change)
}

func (t traced) StatFS(ctx context.Context) (s client.StatFS, err error) {
	defer t.done("statfs", 0, "", time.Now(), &err)
	return t.Backend.StatFS(ctx)
}
