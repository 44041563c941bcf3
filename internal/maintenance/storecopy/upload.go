package storecopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"eggsfs/internal/display"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/spill"
)

// file is a path on its way into the new manifest.
type file struct {
	*manifest.Entry                  // an outline until describe. It is old if nothing has changed
	old             *manifest.Entry  // nil: the base lacks the path
	occupied        bool             // its key in tree/ may be in use, or below one that is
	wanted          bool             // its content has yet to get into the store
	inOther         manifest.Content // an equal object that is there already, if it has a Place
	md5             string
	readErr, putErr error
}

// uploader is the state of step 3 of a run.
type uploader struct {
	*run
	*plan
	pending        *Pending
	writer         *manifest.Writer
	lastCheckpoint time.Time
	renamedDirs    *spill.Strings // the new path, a zero byte, and the former path
	rejected       rejections     // in a resync
	others         rejections     // in a resync: the keys in other/
}

// upload stores the new content and the new manifest.
func (r *run) upload(ctx context.Context, p *plan) (sum string, t manifest.Totals, err error) {
	r.Progress.begin("copying", p.paths)
	u := &uploader{run: r, plan: p, pending: r.record.Pending, lastCheckpoint: time.Now()}
	u.renamedDirs = r.temp.Strings()
	defer u.renamedDirs.Close()
	if err := u.listRenamedDirs(); err != nil {
		return "", t, err
	}
	if p.resync {
		if u.rejected, err = readRejections(ctx, r.Store); err != nil {
			return "", t, err
		}
		if u.others, err = u.listOthers(ctx); err != nil {
			return "", t, err
		}
	}
	done, err := manifest.Open(ctx, r.Store, u.pending.Checkpoint)
	if err != nil {
		return "", t, err
	}
	u.writer = manifest.NewWriter(r.Store, slices.Concat(done, p.base.Without(p.touched).Without(done)))
	u.writer.Share(r.record.Manifest, p.base)
	u.writer.Share(u.pending.Checkpoint, done)

	described := batch[*file]{limit: r.BatchFiles, process: func(files []*file) error { return u.store(ctx, files) }}
	outlined := batch[*file]{limit: statInodes}
	outlined.process = func(files []*file) error { return u.describe(ctx, files, &described) }
	if err := u.eachFile(ctx, outlined.add); err != nil {
		return "", t, err
	}
	if err := outlined.flush(); err != nil {
		return "", t, err
	}
	if err := described.flush(); err != nil {
		return "", t, err
	}
	return u.writer.Finish(ctx)
}

// eachFile visits the paths of the parts that have to be written, from the checkpoint on.
func (u *uploader) eachFile(ctx context.Context, visit func(*file) error) error {
	resumed, reached := u.pending.Checkpoint != "", u.pending.Reached
	var lastObject manifest.Text // the path in the base
	return join(u.touched.Entries(ctx, u.Store), u.changed, func(old, outline *manifest.Entry) error {
		if old.HasObject() {
			lastObject = old.Path
		}
		f := &file{Entry: outline, old: old}
		switch {
		case outline == nil && u.resync, outline != nil && outline.Inode == 0:
			return nil
		case outline == nil && old.Problem != "":
			f.Entry = &manifest.Entry{Path: old.Path, Inode: old.Inode, Stub: old.Stub, Policies: old.Policies}
			u.Progress.Total.Add(1)
		case outline == nil:
			f.Entry = old
		}
		if resumed && manifest.Compare(f.Path, reached) <= 0 {
			u.count(f)
			return nil
		}
		f.occupied = old != nil || manifest.Below(f.Path, lastObject)
		return visit(f)
	})
}

func (u *uploader) count(f *file) {
	if f.Entry != f.old {
		u.Progress.advance()
	}
}

// describe replaces outlines by entries, and passes all files on.
func (u *uploader) describe(ctx context.Context, files []*file, next *batch[*file]) error {
	var outlines []*manifest.Entry
	for _, f := range files {
		if f.Entry != f.old {
			outlines = append(outlines, f.Entry)
		}
	}
	attrs, err := u.stat(ctx, outlines)
	if err == nil {
		err = u.describeLinks(ctx, outlines, attrs)
	}
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.Entry != f.old {
			if f.Entry, err = u.entryOf(ctx, f.Entry, &attrs[0]); err != nil {
				return err
			}
			attrs = attrs[1:]
			// An inode's content never changes.
			if !u.resync && f.old.HasObject() && f.old.Inode == f.Inode && f.old.Problem == "" {
				f.Content = f.old.Content
			} else if f.IsRegular() || f.IsSymlink() {
				f.wanted = true
				next.contentBytes += min(f.Size, batchContentBytes/int64(max(u.Transfers, 1))+1)
			}
			next.weigh(f.Entry)
		}
		next.weigh(f.old)
		if err := next.add(f); err != nil {
			return err
		}
	}
	return nil
}

// store gets the content of a batch into the store, and adds its entries to the manifest.
func (u *uploader) store(ctx context.Context, files []*file) error {
	for _, attempt := range []func(context.Context, []*file) error{u.skipEqual, u.putByPath, u.putByHash} {
		left := selected(files, func(f *file) bool { return f.wanted && f.readErr == nil })
		if err := attempt(ctx, left); err != nil {
			return err
		}
		for _, f := range left {
			if f.readErr != nil && !errkind.IsLoss(f.readErr) {
				return fmt.Errorf("read %q in the snapshot %s: %w", f.Path, u.snapshot.Name, f.readErr)
			}
		}
	}
	if err := u.rescue(ctx, selected(files, func(f *file) bool { return f.wanted })); err != nil {
		return err
	}
	for _, f := range files {
		if err := u.writer.Add(ctx, f.Entry); err != nil {
			return err
		}
		u.count(f)
	}
	if time.Since(u.lastCheckpoint) < u.CheckpointEvery {
		return nil
	}
	sum, err := u.writer.Checkpoint(ctx)
	if err != nil {
		return err
	}
	u.pending.Checkpoint, u.pending.Reached = sum, files[len(files)-1].Path
	u.lastCheckpoint = time.Now()
	return u.save(ctx)
}

func selected[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !keep(item) })
}

func (u *uploader) putByPath(ctx context.Context, files []*file) error {
	return u.put(ctx, u.placeByPath(files))
}

// placeByPath chooses the places of the files whose paths can be keys, and returns those.
func (u *uploader) placeByPath(files []*file) []*file {
	files = selected(files, (*file).FitsTree)
	for _, f := range files {
		f.Place, f.Run = manifest.Tree, ""
		if f.occupied {
			f.Place, f.Run = manifest.Next, u.pending.Run
		}
	}
	return files
}

func (f *file) uploadKey() string { return f.KeyIn(f.Place) }

// putByHash is for the paths that cannot be keys, or that the store has refused by name. It also takes a file whose
// name the store may have refused in other words. Such a file keeps its problem, so that each later run tries its path
// again, until a resync fails with it too.
func (u *uploader) putByHash(ctx context.Context, files []*file) error {
	inDoubt := map[*file]error{}
	files = selected(files, func(f *file) bool {
		if !f.FitsTree() || errors.Is(f.putErr, objects.BadName(f.uploadKey())) {
			return true
		}
		if !f.mayBeRefusedByName() {
			return false
		}
		wasInOther := f.old.HasObject()
		if isSettled := wasInOther && (f.old.Problem == "" || u.resync); !isSettled {
			inDoubt[f] = f.putErr
		}
		if wasInOther && !u.resync && f.old.Inode == f.Inode && !f.old.Outdated {
			f.inOther = f.old.Content
		}
		return true
	})
	for _, f := range files {
		f.Place, f.Run = manifest.Other, u.pending.Run
		if f.inOther.Place != "" {
			f.Content = f.inOther
			f.wanted = false
		}
	}
	err := u.put(ctx, selected(files, func(f *file) bool { return f.wanted }))
	for f, cause := range inDoubt {
		f.Problem = uploadProblem(cause)
	}
	return err
}

// mayBeRefusedByName reports whether other/ is worth a try after a failed upload. It never is for a file that has an
// object in tree/. An error that usually passes counts only if the file is in other/, or an earlier run has failed too.
func (f *file) mayBeRefusedByName() bool {
	switch {
	case f.old.HasObject() && f.old.Place != manifest.Other, !objects.MayConcernName(f.putErr):
		return false
	case errors.Is(f.putErr, objects.ErrPassing):
		hasFailedBefore := f.old != nil && f.old.Problem != ""
		return f.old.HasObject() || hasFailedBefore
	}
	return true
}

func uploadProblem(cause error) string { return "the upload has failed: " + display.ErrorText(cause) }

// put uploads files to their places. Those that fail stay wanted.
func (u *uploader) put(ctx context.Context, files []*file) error {
	key := (*file).uploadKey
	uploads := make([]objects.Upload, len(files))
	for i, f := range files {
		uploads[i] = objects.Upload{
			Key: key(f), Size: f.Size, Mtime: time.Unix(0, f.Mtime),
			Write: func(w io.Writer) error { return u.read(ctx, f, w) },
		}
	}
	putErr := u.Store.Put(ctx, uploads)
	if putErr != nil {
		// A store that takes the record has not failed as a whole.
		if err := u.save(ctx); err != nil {
			return err
		}
		if err := u.compare(ctx, selected(files, func(f *file) bool { return f.SHA256 != "" }), key); err != nil {
			return err
		}
	}
	var failed []string
	for _, f := range files {
		if putErr != nil && f.wanted {
			f.putErr = putErr
			failed = append(failed, key(f))
			continue
		}
		f.wanted = false
		u.uploaded++
	}
	mayExist := func(key string) bool { return !errors.Is(putErr, objects.BadName(key)) }
	if !u.deleteRemains(ctx, failed) && slices.ContainsFunc(failed, mayExist) {
		u.record.Strays = true
	}
	return nil
}

// deleteRemains deletes the truncated objects that failed writes may have left. No manifest needs their keys.
// It reports its success: a store that has refused a key may refuse its deletion too.
func (r *run) deleteRemains(ctx context.Context, keys []string) bool {
	return len(keys) == 0 || r.Store.Delete(ctx, keys) == nil
}
