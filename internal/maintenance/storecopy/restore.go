package storecopy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/internal/spill"
)

// parallelDirs is how many directories are created or finished at a time. In a cluster they share the coordinator's
// commits; on this machine each takes a thread and two descriptors.
const parallelDirs = 64

// restorer is the state of one call of Restore.
type restorer struct {
	*reading
	to      target.Target
	resumed bool
	lacks   atomic.Bool // an object is missing or damaged
	temp    *spill.Dir
	// Entries for later, each after a sort key and a newline.
	linked, dirs *spill.Strings
	files        batch[names]
	newDirs      batch[*manifest.Entry] // are created before the next batch of files
}

// names are the entries of one file.
type names []*manifest.Entry

// Restore writes the copy into an empty directory, or continues an interrupted restore of the same manifest. It writes
// nothing unless the whole manifest is intact, and no file whose checksum is wrong. It goes on after a problem with one
// file: see the Report.
//
// With Options.Path, the directory stands for that path, or for its parent if it is a file. Only the objects below the
// path, and the parts of the manifest that have them, are read.
func Restore(ctx context.Context, o Options, to target.Target) (Report, error) {
	read, err := beginReading(ctx, o)
	if err != nil {
		return Report{}, err
	}
	to = rebased{to, read.branch.top.Path}
	r := &restorer{reading: read, to: to, temp: spill.New(ctx, o.Spill)}
	r.linked, r.dirs = r.temp.Strings(), r.temp.Strings()
	defer r.linked.Close()
	defer r.dirs.Close()
	r.files = batch[names]{limit: r.BatchFiles, process: func(files []names) error { return r.write(ctx, files) }}
	r.newDirs = batch[*manifest.Entry]{limit: r.BatchFiles, process: func(dirs []*manifest.Entry) error {
		return r.eachByLevel(ctx, levelsOf(dirs), to.Mkdir)
	}}
	r.Progress.begin("restoring", r.report.Entries)
	if r.branch.top.Path != r.branch.path {
		r.Progress.Total.Add(1)
	}
	r.resumed, err = to.Begin(ctx, r.branch.marker(r.sum))
	for _, pass := range []func(context.Context) error{r.createEntries, r.createLinked, r.finishDirs} {
		if err == nil {
			err = pass(ctx)
		}
	}
	err = r.explain(ctx, err)
	return r.report, err
}

// check reports a target.Difference, and returns any other error.
func (r *restorer) check(e *manifest.Entry, err error) error {
	if errors.As(err, new(target.Difference)) {
		r.note(&r.report.Failures, e.Path, err)
	} else if err != nil {
		return fmt.Errorf("restore %q: %w", cmp.Or(e.Path, "."), err)
	}
	return nil
}

func postpone(to *spill.Strings, key string, e *manifest.Entry) {
	text, _ := json.Marshal(e) // no field can fail
	to.Add(key + "\n" + string(text))
}

func (r *restorer) eachPostponed(from *spill.Strings, visit func(key string, e *manifest.Entry) error) error {
	for record := range from.Sorted() {
		key, text, _ := strings.Cut(record, "\n")
		e := &manifest.Entry{}
		if err := cmp.Or(r.temp.Err(), json.Unmarshal([]byte(text), e)); err != nil {
			return err
		}
		if err := visit(key, e); err != nil {
			return err
		}
	}
	return r.temp.Err()
}

// createEntries creates the directories, and the files that have one name.
func (r *restorer) createEntries(ctx context.Context) error {
	for e, err := range r.entries(ctx) {
		if err != nil {
			return err
		}
		r.noteException(e)
		switch {
		case e.IsDir():
			postpone(r.dirs, fmt.Sprintf("%016x", ^uint64(r.dirs.Len())), e) // the root comes last
			r.newDirs.weigh(e)
			err = r.newDirs.add(e)
		case e.IsRegular() && !e.HasObject():
			r.Progress.advance()
		case e.Linked:
			postpone(r.linked, fmt.Sprintf("%d %d %q", e.Inode, e.Mtime, e.SHA256), e)
		default:
			r.files.weigh(e)
			err = r.files.add(names{e})
		}
		if err != nil {
			return err
		}
	}
	return r.newDirs.flush()
}

// levelsOf groups directories by their depth, from the root down.
func levelsOf(dirs []*manifest.Entry) (levels [][]*manifest.Entry) {
	byDepth := map[int][]*manifest.Entry{}
	for _, e := range dirs {
		depth := 0
		if e.Path != "" {
			depth = 1 + strings.Count(string(e.Path), "/")
		}
		byDepth[depth] = append(byDepth[depth], e)
	}
	for _, depth := range slices.Sorted(maps.Keys(byDepth)) {
		levels = append(levels, byDepth[depth])
	}
	return levels
}

// eachByLevel calls do for the directories of one level after the other, and within a level in parallel.
func (r *restorer) eachByLevel(
	ctx context.Context, levels [][]*manifest.Entry, do func(context.Context, *manifest.Entry) error,
) error {
	for _, level := range levels {
		group, ctx := errgroup.WithContext(ctx)
		group.SetLimit(parallelDirs)
		for _, e := range level {
			group.Go(func() error {
				if ctx.Err() != nil { // a local target would go on
					return ctx.Err()
				}
				return r.check(e, do(ctx, e))
			})
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// createLinked creates the files that have several names. It holds the names of each in memory.
func (r *restorer) createLinked(context.Context) error {
	var file names
	var fileKey string
	err := r.eachPostponed(r.linked, func(key string, e *manifest.Entry) (err error) {
		if key != fileKey && file != nil {
			err = r.files.add(file)
			file = nil
		}
		r.files.weigh(e)
		file, fileKey = append(file, e), key
		return err
	})
	if err == nil && file != nil {
		err = r.files.add(file)
	}
	if err != nil {
		return err
	}
	return r.files.flush()
}

// finishDirs opens the tree to its users. No restore can continue after that, since it would undo their changes.
func (r *restorer) finishDirs(ctx context.Context) error {
	if r.lacks.Load() && !r.SkipDamaged {
		r.report.Unfinished = true
		return nil
	}
	finish := func(ctx context.Context, e *manifest.Entry) error {
		r.Progress.advance()
		return r.to.FinishDir(ctx, e)
	}
	// A directory follows those below it, whose paths its mode may close.
	dirs := batch[*manifest.Entry]{limit: r.BatchFiles, process: func(dirs []*manifest.Entry) error {
		levels := levelsOf(dirs)
		slices.Reverse(levels)
		return r.eachByLevel(ctx, levels, finish)
	}}
	err := r.eachPostponed(r.dirs, func(_ string, e *manifest.Entry) error {
		dirs.weigh(e)
		return dirs.add(e)
	})
	if err != nil {
		return err
	}
	return dirs.flush()
}

// write creates a batch of files. The object of any name of a file will do.
func (r *restorer) write(ctx context.Context, files []names) error {
	if err := r.newDirs.flush(); err != nil {
		return err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	eachFile := func(do func(i int)) {
		_ = objects.Parallel(ctx, len(files), func(int) int64 { return 0 }, do) // the cause is returned below
	}
	downloads := make([]*download, len(files))
	eachFile(func(i int) {
		// A file follows the policies of its oldest name.
		slices.SortStableFunc(files[i], func(a, b *manifest.Entry) int { return cmp.Compare(a.Stub, b.Stub) })
		e := files[i][0]
		d := &download{entry: e, use: func(content io.Reader) error { return r.to.Create(ctx, e, content) }}
		downloads[i] = d
		switch {
		case r.resumed && r.to.Has(ctx, e):
			d.used = true
		case !e.IsRegular() || e.Size == 0:
			d.used, d.err = true, d.use(strings.NewReader(""))
		}
		for _, name := range files[i] {
			d.keys = append(d.keys, name.Keys()...)
		}
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := r.fetch(ctx, downloads); err != nil {
		return err
	}
	eachFile(func(i int) {
		if err := r.finishFile(ctx, files[i], downloads[i]); err != nil {
			stop(err)
		}
	})
	return context.Cause(ctx)
}

// finishFile reports the result of a file's download, and adds its further names.
func (r *restorer) finishFile(ctx context.Context, file names, d *download) error {
	for i, e := range file {
		var err error
		switch {
		case !d.used:
			r.lacks.Store(true)
			r.note(&r.report.Failures, e.Path, fmt.Errorf("not restored: %w", d.err))
		case i == 0:
			err = d.err
		default:
			err = r.to.Link(ctx, file[0], e)
		}
		if err := r.check(e, err); err != nil {
			return err
		}
		r.Progress.advance()
	}
	return nil
}
