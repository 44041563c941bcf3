package storecopy

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/spill"
)

// statInodes is how many inodes' attributes are requested, and held, at a time.
const statInodes = 1024

// plan is what a run has to do.
type plan struct {
	snapshot client.NamedSnapshot
	view     client.API
	resync   bool
	changes  *treesync.Changes
	paths    int64          // how many of the changed paths the snapshot has
	base     manifest.Parts // the record's manifest
	touched  manifest.Parts // the parts of base that have changed paths, or files to try again
}

func (r *run) makePlan(ctx context.Context, s client.NamedSnapshot, resync bool) (p *plan, err error) {
	r.Progress.begin("finding the changes", 0)
	p = &plan{snapshot: s, view: r.Cluster.InSnapshot(s), resync: resync}
	if p.base, err = manifest.Open(ctx, r.Store, r.record.Manifest); err != nil {
		return nil, err
	}
	var from treesync.Tree
	if base, ok := r.find(r.record.Snapshot); ok && !resync {
		if len(p.base) == 0 {
			return nil, fmt.Errorf("read %s/%s: %w: the record names none", r.Store, recordKey, manifest.ErrDamaged)
		}
		from = treesync.Tree{View: r.Cluster.InSnapshot(base), Root: base.Root}
	}
	to := treesync.Tree{View: p.view, Root: s.Root}
	if p.changes, err = treesync.Diff(ctx, from, to, treesync.DiffOptions{Spill: r.Spill}); err != nil {
		return nil, err
	}
	if err := r.survey(ctx, p); err != nil {
		p.changes.Close()
		return nil, err
	}
	return p, nil
}

// changed yields an outline of each path that may differ from the base: its inode, or 0 if it is removed, and its type,
// where special files count as regular. It leaves out the S3 gateway's own entries, which include secret keys.
func (p *plan) changed(yield func(*manifest.Entry, error) bool) {
	var held *manifest.Entry // a change of type has its path twice, and the second one counts
	for c, err := range p.changes.Visited() {
		if err != nil {
			yield(nil, err)
			return
		}
		if fileattr.BelongsToGateway(c.Path) {
			continue
		}
		if held != nil && string(held.Path) != c.Path && !yield(held, nil) {
			return
		}
		held = &manifest.Entry{
			Path: manifest.Text(c.Path), Inode: uint64(c.New.ID), Mode: typeOf(c.New.ID), Parent: c.New.Parent(),
		}
	}
	if held != nil {
		yield(held, nil)
	}
}

func typeOf(id eggs.InodeID) uint32 {
	switch {
	case id == 0:
		return 0
	case id.IsDir():
		return syscall.S_IFDIR
	case id.Kind() == eggs.KindSymlink:
		return syscall.S_IFLNK
	}
	return syscall.S_IFREG
}

// survey sets p.paths and p.touched, and fails for a volume that the job may not enter.
func (r *run) survey(ctx context.Context, p *plan) error {
	touched := map[int]bool{}
	dirs := batch[*manifest.Entry]{limit: statInodes}
	dirs.process = func(outlines []*manifest.Entry) error { return r.checkNoVolumes(ctx, p, outlines) }
	for e, err := range p.changed {
		if err == nil && e.IsDir() && e.Path != "" && !r.CrossVolumes {
			err = dirs.add(e)
		}
		if err != nil {
			return err
		}
		touched[p.base.Find(e.Path)] = true
		if e.Inode != 0 {
			p.paths++
		}
		r.Progress.advance()
	}
	for i, part := range p.base {
		if touched[i] || part.Problems > 0 || p.resync {
			p.touched = append(p.touched, part)
		}
	}
	return dirs.flush()
}

func (r *run) checkNoVolumes(ctx context.Context, p *plan, dirs []*manifest.Entry) error {
	attrs, err := p.stat(ctx, dirs)
	for i := range attrs {
		if attrs[i].IsVolume() {
			return fmt.Errorf("copy %q: it is a volume: give it a job of its own, or set CROSS_VOLUMES",
				path.Join(r.Source, string(dirs[i].Path)))
		}
	}
	return err
}

// checkDeletions refuses a run that would delete more than half of the copy.
func (r *run) checkDeletions(ctx context.Context, p *plan) (err error) {
	if r.AllowDeletes {
		return nil
	}
	doomed := r.temp.Strings()
	defer doomed.Close()
	had := p.base.Totals().Objects
	if p.resync && len(p.base) == 0 {
		had, err = r.findUnwanted(ctx, p, doomed)
	} else {
		err = join(p.touched.Entries(ctx, r.Store), p.changed, func(old, outline *manifest.Entry) error {
			stays := !p.resync
			if outline != nil && old != nil {
				stays = outline.Type() == old.Type()
			}
			if old.HasObject() && !stays {
				doomed.Add(old.KeyIn(manifest.Tree))
			}
			return nil
		})
	}
	if err = cmp.Or(err, r.temp.Err()); err != nil || int64(doomed.Len())*2 <= had {
		return err
	}
	if err := cmp.Or(writeDeletions(r.DeletionsFile, doomed), r.temp.Err()); err != nil {
		return err
	}
	return refuse("this run would delete %d of the %d files in %s; %s lists them. Nothing was changed. "+
		"If that is intended, run with --allow-deletes", doomed.Len(), had, r.Store, r.DeletionsFile)
}

// findUnwanted counts the objects in tree/, and collects those that the snapshot has no file for.
func (r *run) findUnwanted(ctx context.Context, p *plan, unwanted *spill.Strings) (int64, error) {
	listed, wanted := r.temp.Strings(), r.temp.Strings()
	defer listed.Close()
	defer wanted.Close()
	if err := r.list(ctx, manifest.Tree.Dir(), listed); err != nil {
		return 0, err
	}
	for e, err := range p.changed {
		if err != nil {
			return 0, err
		}
		if !e.IsDir() {
			wanted.Add(e.KeyIn(manifest.Tree))
		}
	}
	subtract(listed, wanted, unwanted.Add)
	return int64(listed.Len()), nil
}

func writeDeletions(file string, keys *spill.Strings) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	for key := range keys.Sorted() {
		fmt.Fprintln(w, key[len(manifest.Tree.Dir()):])
	}
	return cmp.Or(w.Flush(), f.Close())
}
