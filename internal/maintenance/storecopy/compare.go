package storecopy

import (
	"context"
	"errors"
	"io"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
)

// skipEqual finds the files of a resync that the store has already, and those that a superseded run has uploaded.
func (u *uploader) skipEqual(ctx context.Context, files []*file) error {
	if u.pending.Supersedes {
		return u.compare(ctx, u.placeByPath(files), (*file).uploadKey)
	}
	if !u.resync {
		return nil
	}
	for _, f := range files {
		if f.old.HasObject() && f.old.Type() == f.Type() {
			f.Place, f.Run = f.old.Place, f.old.Run
		} else if f.FitsTree() {
			f.Place = manifest.Tree
		}
	}
	err := u.compare(ctx, selected(files, (*file).HasObject), func(f *file) string { return f.Keys()[0] })
	for _, f := range files {
		if !f.wanted && f.Place == manifest.Other && f.FitsTree() { // the store may take its name by now
			f.inOther = f.Content
			f.wanted = true
		}
	}
	return err
}

// listOthers returns the keys in other/, or anyKey if they are too many.
func (u *uploader) listOthers(ctx context.Context) (rejections, error) {
	keys := rejections{}
	return keys, u.Store.List(ctx, manifest.Other.Dir(), func(key string) error {
		keys.add(key)
		return nil
	})
}

// mayBeUnmoved reports whether an entry's object may have gone from next/ to other/. tree/ then has an earlier version.
func (u *uploader) mayBeUnmoved(e *manifest.Entry) bool {
	return e.Place == manifest.Next && (u.others[anyKey] || u.others[e.KeyIn(manifest.Other)])
}

// compare clears wanted for each file whose content is at its key. It downloads only the objects for which neither the
// store nor the manifest has a checksum, or all if Verify has rejected too many to list.
func (u *uploader) compare(ctx context.Context, files []*file, key func(*file) string) error {
	infos := map[*file]objects.Info{}
	err := isolate(ctx, &u.Options, files, func(files []*file) error {
		keys := make([]string, len(files))
		for i, f := range files {
			keys[i] = key(f)
		}
		found, err := u.Store.Stat(ctx, keys)
		for i, f := range files {
			if info, ok := found[keys[i]]; ok {
				infos[f] = info
				f.occupied = true
			}
		}
		return err
	}, func(f *file, _ error) { f.occupied = true })
	if err != nil {
		return err
	}
	files = selected(files, func(f *file) bool {
		info, ok := infos[f]
		return ok && info.Size == f.Size
	})
	err = objects.Parallel(ctx, len(files), func(i int) int64 { return files[i].Size }, func(i int) {
		if files[i].SHA256 == "" {
			_ = u.read(ctx, files[i], io.Discard) // it sets readErr
		}
	})
	if err != nil {
		return err
	}
	var downloads []*download
	for _, f := range selected(files, func(f *file) bool { return f.readErr == nil }) {
		switch sum := infos[f].MD5; {
		case u.rejected[key(f)]:
			continue
		case u.rejected[anyKey]:
		case sum != "":
			f.wanted = sum != f.md5
			continue
		case f.old.HasObject() && key(f) == f.old.Keys()[0] && !u.mayBeUnmoved(f.old):
			f.wanted = f.SHA256 != f.old.SHA256
			continue
		}
		downloads = append(downloads, &download{entry: f.Entry, keys: []string{key(f)}, use: func(r io.Reader) error {
			err := discard(r)
			f.wanted = err != nil
			return err
		}})
	}
	if err := u.fetch(ctx, downloads); !errors.Is(err, objects.ErrArchived) { // those are uploaded again
		return err
	}
	return nil
}
