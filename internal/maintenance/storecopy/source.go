package storecopy

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// readBytes is the size of one read of a file.
const readBytes = 1 << 20

// stat returns the attributes that the snapshot has for some outlines.
func (p *plan) stat(ctx context.Context, outlines []*manifest.Entry) ([]client.Attr, error) {
	ids := make([]eggs.InodeID, len(outlines))
	for i, e := range outlines {
		ids[i] = eggs.InodeID(e.Inode)
	}
	attrs, err := p.view.StatMany(ctx, ids)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(attrs, func(a client.Attr) bool { return a.ID == 0 }); i >= 0 {
		return nil, fmt.Errorf("stat %q in the snapshot %s: %w", outlines[i].Path, p.snapshot.Name, eggs.NotExist)
	}
	return attrs, nil
}

// entryOf returns the entry of an inode, without an object.
func (r *run) entryOf(ctx context.Context, outline *manifest.Entry, a *client.Attr) (*manifest.Entry, error) {
	e := &manifest.Entry{
		Path: outline.Path, Mode: cmp.Or(a.Special.Type, typeOf(a.ID)) | a.Mode, UID: a.UID, GID: a.GID,
		Mtime: int64(a.Mtime), Target: manifest.Text(a.Symlink), Device: a.Special.Device,
	}
	e.Size = cmp.Or(int64(len(a.Symlink)), a.Size)
	if len(a.Xattrs) > 0 {
		xattrs := fileattr.OfCopy(a.Xattrs, a.ID, a.ContentID(), e.Subject())
		for _, name := range slices.Sorted(maps.Keys(xattrs)) {
			e.Xattrs = append(e.Xattrs, manifest.Xattr{Name: manifest.Text(name), Value: xattrs[name]})
		}
	}
	if !e.IsDir() {
		e.Inode, e.Linked = uint64(a.ID), a.Links > 1
		e.Stub, e.Policies = outline.Stub, outline.Policies
		return e, nil
	}
	e.Volume = a.IsVolume()
	e.Policies, _ = a.Policies.MarshalVT() // numbers cannot fail
	if e.Path != "" && !e.Volume {
		return e, nil
	}
	// A snapshot lacks the ancestors of its root, so their present tags count.
	inherited, err := r.Cluster.FreshPolicies(ctx, a.ID)
	if errors.Is(err, eggs.NotExist) {
		return e, nil
	}
	e.Effective, _ = wire.PoliciesOf(a.Policies.Over(inherited)).MarshalVT()
	return e, err
}

// read writes the content of a file to w, and sets its checksums. A failure of the source also goes to f.readErr.
func (u *uploader) read(ctx context.Context, f *file, w io.Writer) error {
	f.SHA256, f.md5 = "", ""
	var content io.ReaderAt = strings.NewReader(string(f.Target))
	if f.IsRegular() && f.Size > 0 {
		r, err := u.view.Open(ctx, eggs.InodeID(f.Inode))
		if err != nil {
			f.readErr = err
			return err
		}
		defer r.Close()
		content = r
	}
	strong, weak := sha256.New(), md5.New()
	w = io.MultiWriter(w, strong, weak)
	buffer := make([]byte, min(f.Size, readBytes))
	for at := int64(0); at < f.Size; at += readBytes {
		piece := buffer[:min(f.Size-at, readBytes)]
		if n, err := content.ReadAt(piece, at); n < len(piece) {
			f.readErr = err
			return err
		}
		if _, err := w.Write(piece); err != nil {
			return err
		}
		u.Progress.Bytes.Add(int64(len(piece)))
	}
	f.SHA256, f.md5 = hex.EncodeToString(strong.Sum(nil)), hex.EncodeToString(weak.Sum(nil))
	return nil
}
