package storecopy

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"path"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/wire"
)

// branch is the part of a copy that is read: a path with all below it.
type branch struct {
	path manifest.Text
	top  *manifest.Entry // the directory that the target stands for: the path, or the parent of a file
}

// pathInCopy returns Options.Path as the manifest has it.
func (r *reading) pathInCopy() (manifest.Text, error) {
	p := path.Clean(r.Path)
	if path.IsAbs(p) {
		rest, inSource := strings.CutPrefix(p+"/", strings.TrimSuffix(r.record.Source, "/")+"/")
		if !inSource {
			return "", fmt.Errorf("%q is not in %q, of which %s is a copy", r.Path, r.record.Source, r.Store)
		}
		p = path.Clean("./" + rest)
	}
	if p == "." {
		return "", nil
	}
	return manifest.Text(p), nil
}

// checkBranch checks the entries that are to be read, counts them, and sets r.branch.
func (r *reading) checkBranch(ctx context.Context) (err error) {
	b := &r.branch
	if b.path, err = r.pathInCopy(); err != nil {
		return err
	}
	var total int64
	if b.path == "" {
		total = r.parts.Totals().Entries
	}
	r.Progress.begin("checking the manifest", total)
	var dirs []*manifest.Entry // from the root to b.top
	err = r.parts.Check(ctx, r.Store, b.path, func(e *manifest.Entry) {
		r.Progress.advance()
		if e.IsDir() && manifest.Within(b.path, e.Path) {
			dirs = append(dirs, e)
		}
		if manifest.Within(e.Path, b.path) {
			r.report.Entries++
			if e.HasObject() {
				r.report.Bytes += e.Size
			}
		}
	})
	if err != nil {
		return err
	}
	if r.report.Entries == 0 {
		return fmt.Errorf("the copy of %q in %s has no path %q", r.record.Source, r.Store, b.path)
	}
	b.top = dirs[len(dirs)-1]
	if b.top.Path != "" && len(dirs[0].Effective) > 0 {
		b.top.Effective = effectivePolicies(dirs)
	}
	if b.top.Path != b.path { // one file needs no limits
		b.top.Policies, b.top.Volume = nil, false
	}
	return nil
}

// effectivePolicies returns the tags in force in the last of some nested directories.
func effectivePolicies(dirs []*manifest.Entry) []byte {
	var inForce eggs.Policies
	for _, e := range dirs {
		for _, stored := range [][]byte{e.Effective, e.Policies} {
			if tags := new(wire.Policies); tags.UnmarshalVT(stored) == nil {
				inForce = tags.Over(inForce)
			}
		}
	}
	stored, _ := wire.PoliciesOf(inForce).MarshalVT() // numbers cannot fail
	return stored
}

// entries iterates over the branch, beginning with its top.
func (r *reading) entries(ctx context.Context) entries {
	return func(yield func(*manifest.Entry, error) bool) {
		if !yield(r.branch.top, nil) {
			return
		}
		for e, err := range r.parts.Branch(ctx, r.Store, r.branch.path) {
			wanted := err != nil || !manifest.Within(r.branch.top.Path, e.Path)
			if wanted && !yield(e, err) {
				return
			}
		}
	}
}

// marker names the restore of the branch of a manifest, so that no other restore continues it.
func (b branch) marker(sum string) string {
	if b.path != "" {
		sum = fmt.Sprintf("%x", sha256.Sum256([]byte(sum+string(b.path))))
	}
	return ".eggs-restore-" + sum[:16]
}

// rebased is a Target that stands for a directory of the manifest.
type rebased struct {
	target.Target
	top manifest.Text
}

func (t rebased) entry(e *manifest.Entry) *manifest.Entry {
	moved := *e
	moved.Path = manifest.Text(strings.TrimPrefix(string(e.Path[len(t.top):]), "/"))
	return &moved
}

func (t rebased) Mkdir(ctx context.Context, e *manifest.Entry) error {
	return t.Target.Mkdir(ctx, t.entry(e))
}

func (t rebased) Has(ctx context.Context, e *manifest.Entry) bool {
	return t.Target.Has(ctx, t.entry(e))
}

func (t rebased) Create(ctx context.Context, e *manifest.Entry, content io.Reader) error {
	return t.Target.Create(ctx, t.entry(e), content)
}

func (t rebased) Link(ctx context.Context, from, to *manifest.Entry) error {
	return t.Target.Link(ctx, t.entry(from), t.entry(to))
}

func (t rebased) FinishDir(ctx context.Context, e *manifest.Entry) error {
	return t.Target.FinishDir(ctx, t.entry(e))
}
