package storecopy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"strings"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/maintenance/treesync"
)

// rescue gives each file that could not be copied its problem, and the best object that the store has for it.
func (u *uploader) rescue(ctx context.Context, files []*file) error {
	moved, err := u.findMoved(ctx, files)
	if err != nil {
		return err
	}
	earlier, err := u.findInRenamedDirs(ctx, files)
	if err != nil {
		return err
	}
	for _, f := range files {
		f.Content = manifest.Content{Size: f.Size}
		if from := moved[f.Inode]; from != nil && u.sameFile(f, from) && !u.sameFile(f, f.old) {
			err = u.keepMoved(ctx, f, from)
		} else if from := earlier[f]; from != nil {
			err = u.keepMoved(ctx, f, from)
		} else if u.resync && len(u.base) == 0 && f.occupied {
			err = u.keepUnlisted(ctx, f)
		}
		if err != nil {
			return err
		}
		if !f.HasObject() && f.IsRegular() && f.old.HasObject() && f.old.IsRegular() {
			u.keep(f, f.old)
		}
		if f.readErr != nil {
			f.Problem = "the source cannot read it: " + display.ErrorText(f.readErr)
		} else {
			f.Problem = uploadProblem(f.putErr)
		}
	}
	return nil
}

// sameFile reports whether an entry of the base is of the file's inode. In a resync it may be of another cluster.
func (u *uploader) sameFile(f *file, e *manifest.Entry) bool {
	if e == nil || e.Inode != f.Inode {
		return false
	}
	alike := e.Size == f.Size && e.Mtime == f.Mtime
	return !u.resync || alike || e.Outdated
}

// keep gives a file the object of an entry of the base. Earlier content keeps its own attributes, since the present
// ones may let more users read it.
func (u *uploader) keep(f *file, e *manifest.Entry) {
	if u.sameFile(f, e) && !e.Outdated {
		f.Content = e.Content
		return
	}
	kept := *e
	kept.Path, kept.Inode, kept.Outdated = f.Path, f.Inode, true
	kept.Stub, kept.Policies = f.Stub, f.Policies // a run that tries again takes them from here
	f.Entry = &kept
}

// findMoved searches the base for the inodes of the files that are new at their paths. A rename or a link has touched
// the part with the other name.
func (u *uploader) findMoved(ctx context.Context, files []*file) (map[uint64]*manifest.Entry, error) {
	found := map[uint64]*manifest.Entry{}
	for _, f := range files {
		if !u.sameFile(f, f.old) {
			found[f.Inode] = nil
		}
	}
	if len(found) == 0 {
		return found, nil
	}
	for e, err := range u.touched.Entries(ctx, u.Store) {
		if err != nil {
			return nil, err
		}
		if best, sought := found[e.Inode]; sought && e.HasObject() && (best == nil || best.Outdated) {
			found[e.Inode] = e
		}
	}
	return found, nil
}

// findInRenamedDirs searches the base for the earlier versions of the files whose directories have been renamed.
func (u *uploader) findInRenamedDirs(ctx context.Context, files []*file) (map[*file]*manifest.Entry, error) {
	byDir := map[manifest.Text][]*file{}
	for _, f := range files {
		if f.IsRegular() && !u.sameFile(f, f.old) {
			dir, _ := manifest.Split(f.Path)
			byDir[dir] = append(byDir[dir], f)
		}
	}
	if len(byDir) == 0 || u.resync {
		return nil, nil
	}
	byFormerPath := map[manifest.Text]*file{}
	for record := range u.renamedDirs.Sorted() {
		dir, former, _ := strings.Cut(record, "\x00")
		for _, f := range byDir[manifest.Text(dir)] {
			byFormerPath[manifest.Text(former)+f.Path[len(dir):]] = f
		}
	}
	if err := u.temp.Err(); err != nil || len(byFormerPath) == 0 {
		return nil, err
	}
	found := map[*file]*manifest.Entry{}
	for e, err := range u.touched.Entries(ctx, u.Store) {
		if err != nil {
			return nil, err
		}
		if f := byFormerPath[e.Path]; f != nil && e.IsRegular() && e.HasObject() {
			found[f] = e
		}
	}
	return found, nil
}

// listRenamedDirs fills u.renamedDirs.
func (u *uploader) listRenamedDirs() error {
	for c, err := range u.changes.All() {
		if err != nil {
			return err
		}
		if c.Kind == treesync.Renamed && c.IsDir() {
			u.renamedDirs.Add(c.Path + "\x00" + c.OldPath)
		}
	}
	return nil
}

// keepMoved copies the object of a file's former path, which the run is going to delete. It reads the object first,
// since any of its keys may have the remains of a failed write.
func (u *uploader) keepMoved(ctx context.Context, f *file, from *manifest.Entry) error {
	for _, key := range from.Keys() {
		d := &download{entry: from, key: key, use: discard}
		if err := u.get(ctx, []*download{d}); errors.Is(err, objects.ErrArchived) {
			return nil // holdLastCopies lets the operator decide
		} else if err != nil {
			return err
		}
		if !d.used {
			continue
		}
		u.keep(f, from)
		f.Place, f.Run = manifest.Other, u.pending.Run
		err := u.Store.Copy(ctx, key, f.KeyIn(manifest.Other))
		if err != nil {
			u.deleteRemains(ctx, []string{f.KeyIn(manifest.Other)})
		}
		return err
	}
	return nil
}

// keepUnlisted takes the object at a file's path in a store without a manifest. Nothing tells which version that is.
// An empty object counts as the remains of a failed write.
func (u *uploader) keepUnlisted(ctx context.Context, f *file) error {
	object := objects.Object{Key: f.KeyIn(manifest.Tree), Size: f.Size}
	found := manifest.Content{Place: manifest.Tree}
	return isolate(ctx, &u.Options, []objects.Object{object}, func(wanted []objects.Object) error {
		var readErr error
		err := u.Store.Get(ctx, wanted, func(_ int, r io.Reader) {
			hash := sha256.New()
			found.Size, readErr = io.Copy(hash, r)
			found.SHA256 = hex.EncodeToString(hash.Sum(nil))
		})
		if err = cmp.Or(err, readErr); err == nil && found.Size > 0 {
			f.Content, f.Outdated = found, true
		}
		return err
	}, func(objects.Object, error) {}) // the file is listed as not copied, and so findStrays leaves its object
}
