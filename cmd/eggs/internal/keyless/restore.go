package keyless

import (
	"cmp"
	"context"
	"errors"

	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/model/fileattr"
)

var errMoved = errors.New("it was moved, and not removed; --at TIME copies it as it was")

// Moved implements undelete.Dir.
func (d *Dir) Moved(_ context.Context, v undelete.Version) error {
	return &Error{"restore", undelete.Join(d.path, string(v.Name)), eggs.Conflict, errMoved}
}

func (d *Dir) open() (err error) {
	if d.folder == nil {
		d.folder, err = transfer.OpenFolder(d.live)
	}
	return Fail("open", d.path, err)
}

// opened returns the Dir of a folder. Another user cannot redirect it by a rename.
func opened(p string, f *transfer.Folder) *Dir { return &Dir{path: p, live: f.Handle(), folder: f} }

// Subdir implements undelete.Dir.
func (d *Dir) Subdir(_ context.Context, name string) (undelete.Dir, error) {
	if err := d.open(); err != nil {
		return nil, err
	}
	p := undelete.Join(d.path, name)
	f, err := d.folder.Open(name)
	if err != nil {
		return nil, Fail("open", p, err)
	}
	return opened(p, f), nil
}

// Restore copies a version with the user's own rights.
func (d *Dir) Restore(ctx context.Context, e undelete.Entry) (undelete.Result, error) {
	if err := cmp.Or(d.open(), awaitPast(e.At), ctx.Err()); err != nil {
		return undelete.Result{}, Fail("restore", e.Path, err)
	}
	linkTo, _ := e.LinkTo.(*transfer.CopiedFile)
	copied, dir, err := d.folder.Copy(ctx, transfer.FolderCopy{
		From: e.From.(*Dir).PathAt(e.At, string(e.Version.Name)), Name: e.Name, Replace: e.Replace, DryRun: e.DryRun,
		LinkTo: linkTo,
		Restamp: func(xattrs map[string][]byte, name string) (map[string][]byte, error) {
			return d.restamp(ctx, e.Version, xattrs, name)
		},
	})
	res := undelete.Result{WasThere: copied.WasThere, Size: copied.Size, Lacks: copied.Lacks, IsLinked: copied.IsLinked}
	if dir != nil {
		res.Dir = opened(e.Path, dir)
	}
	switch {
	case err != nil || res.WasThere || e.DryRun:
	case dir != nil:
		if e.Version.Files != "" && SetFiles(dir.Handle(), e.Version.Files) != nil {
			res.AddLack("its tag files")
		}
	case e.Version.Anchor != 0 && linkTo == nil:
		res.File, err = d.folder.File(e.Name, e.Path)
	}
	return res, Fail("restore", e.Path, err)
}

// restamp moves the S3 gateway's valid stamps from a version to the file that has a name.
func (d *Dir) restamp(ctx context.Context, source undelete.Version, xattrs map[string][]byte, name string) (
	map[string][]byte, error,
) {
	copies, err := d.Versions(ctx, name)
	if len(copies) == 0 {
		return nil, cmp.Or(err, undelete.ErrNotKept)
	}
	to := fileattr.Inode(copies[len(copies)-1].Target)
	content := cmp.Or(source.Content, source.Target)
	return fileattr.Restamp(xattrs, to, fileattr.Inode(source.Target), fileattr.Inode(content)), nil
}

// Close implements undelete.Dir.
func (d *Dir) Close(ctx context.Context) error {
	if d.folder == nil {
		return nil
	}
	defer d.folder.Close()
	return Fail("restore", d.path, d.folder.Finish(ctx))
}
