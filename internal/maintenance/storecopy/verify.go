package storecopy

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"eggsfs/internal/maintenance/storecopy/manifest"
)

// Report is the result of Verify or Restore.
type Report struct {
	Snapshot Snapshot `json:"snapshot"`
	Entries  int64    `json:"entries"` // of the manifest: directories, and names of files of all types
	Bytes    int64    `json:"bytes"`
	// Exceptions counts what the runs could not copy, and Failures all other problems.
	Exceptions int64 `json:"exceptions"`
	Failures   int64 `json:"failures"`
	// InDoubt counts the Failures of Verify whose objects could not be downloaded, and may be intact.
	InDoubt int64 `json:"in_doubt,omitempty"`
	// Unfinished says that a restore lacks objects, and has left its target private, so that it can be continued.
	Unfinished bool `json:"unfinished,omitempty"`
	// ListErr is why Verify could not tell the next runs which objects it has rejected.
	ListErr error `json:"-"`
}

// reading is the state of a pass over a copy.
type reading struct {
	Options
	record Record
	sum    string // of the manifest
	parts  manifest.Parts
	branch branch

	mu     sync.Mutex
	report Report
}

func (o *Options) openChecked(ctx context.Context, sum string) (manifest.Parts, error) {
	parts, err := manifest.Open(ctx, o.Store, sum)
	if err != nil {
		return nil, err
	}
	o.Progress.begin("checking the manifest", parts.Totals().Entries)
	return parts, parts.Check(ctx, o.Store, "", func(*manifest.Entry) { o.Progress.advance() })
}

// beginReading checks the manifest, as far as o.Path needs it. Until a first run has finished, the manifest is its last
// checkpoint.
func beginReading(ctx context.Context, o Options) (r *reading, err error) {
	r = &reading{Options: o.withDefaults()}
	if r.record, err = ReadRecord(ctx, o.Store); err != nil {
		return nil, err
	}
	switch pending := r.record.Pending; {
	case r.record.Manifest != "":
		r.sum, r.report.Snapshot = r.record.Manifest, *r.record.Snapshot
	case r.record.Format == 0:
		return nil, fmt.Errorf("%s has no copy: %s is missing", o.Store, recordKey)
	case pending == nil || pending.Checkpoint == "" || pending.Resync:
		return nil, fmt.Errorf("%s has no manifest yet: the next complete run adds one. If the source is lost, "+
			"see \"Without a manifest\" in docs/runbook/restore-object-store.md", o.Store)
	default:
		r.sum, r.report.Snapshot = pending.Checkpoint, pending.Snapshot
		r.note(&r.report.Exceptions, "",
			fmt.Errorf("the first run has not finished: all paths after %q are missing", pending.Reached))
	}
	if r.parts, err = manifest.Open(ctx, r.Store, r.sum); err == nil {
		err = r.checkBranch(ctx)
	}
	return r, r.explain(ctx, err)
}

func (r *reading) note(counter *int64, path manifest.Text, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*counter++
	r.Problem(string(path), err)
}

// noteException reports a file whose content in the snapshot the store does not have.
func (r *reading) noteException(e *manifest.Entry) {
	if e.IsRegular() && (e.Outdated || !e.HasObject()) {
		r.note(&r.report.Exceptions, e.Path, fmt.Errorf("%s: %s", exceptionOf(e), e.Problem))
	}
}

var errChanged = errors.New("a run has changed the copy meanwhile: stop the job, and try again")

// explain keeps the work of a concurrent run from being taken for damage.
func (r *reading) explain(ctx context.Context, err error) error {
	if err == nil && r.report.Failures == 0 {
		return nil
	}
	now, readErr := ReadRecord(ctx, r.Store)
	moved := r.record.Cleanup != nil && now.Cleanup == nil
	if readErr == nil && (now.Manifest != r.record.Manifest || moved) {
		return fmt.Errorf("read %s: %w", r.Store, errChanged)
	}
	return err
}

// Verify downloads every object, and compares it with the manifest. It needs no cluster. It writes only the list of
// the objects that it rejects.
func Verify(ctx context.Context, o Options) (Report, error) {
	o.Path = ""
	r, err := beginReading(ctx, o)
	if errors.Is(err, manifest.ErrDamaged) {
		return Report{ListErr: rejections{manifest.Dir: true}.save(ctx, o.Store, false)}, err
	}
	if err != nil {
		return Report{}, err
	}
	rejected := rejections{}
	err = r.explain(ctx, r.verifyObjects(ctx, rejected))
	if !errors.Is(err, errChanged) {
		r.report.ListErr = rejected.save(ctx, r.Store, err == nil && r.report.InDoubt == 0)
	}
	return r.report, err
}

func (r *reading) verifyObjects(ctx context.Context, rejected rejections) error {
	r.Progress.begin("verifying", r.report.Entries)
	downloads := batch[*download]{limit: r.BatchFiles, process: func(all []*download) error {
		if err := r.fetch(ctx, all); err != nil {
			return err
		}
		for _, d := range all {
			if d.err != nil {
				r.note(&r.report.Failures, d.entry.Path, d.err)
				if d.inDoubt {
					r.report.InDoubt++
				} else {
					rejected.add(d.keys[0])
				}
			}
			r.Progress.advance()
		}
		return nil
	}}
	for e, err := range r.parts.Entries(ctx, r.Store) {
		if err != nil {
			return err
		}
		r.noteException(e)
		downloads.weigh(e)
		if err := downloads.add(&download{entry: e, keys: e.Keys(), use: discard}); err != nil {
			return err
		}
	}
	return downloads.flush()
}
