package storecopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

const (
	// DefaultBatchFiles is the number of files in one call of the store. rclone holds about 5 KB for each.
	DefaultBatchFiles = 10_000
	// batchMemoryBytes ends a batch whose paths and attributes are long.
	batchMemoryBytes = 16 << 20
	// batchContentBytes ends a batch of large files, and so bounds what an interrupted run repeats. A batch can
	// always have Job.Transfers files.
	batchContentBytes = 4 << 30
)

// Options are the settings that Copy, Verify and Restore have in common. Only Store is required.
type Options struct {
	Store      objects.Store
	BatchFiles int // 0: DefaultBatchFiles
	Spill      spill.Config
	Progress   *Progress
	// Problem is told of each path that is not copied, intact or restored. Its calls do not overlap.
	Problem func(path string, err error)
	// SkipDamaged has Restore finish its target although objects are missing or damaged.
	SkipDamaged bool
	// Path limits Restore to a directory or a file: relative to the copy's root, or absolute as in the source.
	Path string
}

func (o Options) withDefaults() Options {
	o.BatchFiles = cmp.Or(o.BatchFiles, DefaultBatchFiles)
	o.Progress = cmp.Or(o.Progress, &Progress{})
	if o.Problem == nil {
		o.Problem = func(string, error) {}
	}
	return o
}

// Cluster is what Copy needs of a *client.Client.
type Cluster interface {
	NamedSnapshots(ctx context.Context, roots ...eggs.InodeID) ([]client.NamedSnapshot, error)
	SnapshotRoots(ctx context.Context, ids ...eggs.InodeID) (map[eggs.InodeID]client.SnapshotRoot, error)
	MakeSnapshot(context.Context, eggs.InodeID, string, client.SnapshotOptions) (client.NamedSnapshot, error)
	HoldSnapshot(ctx context.Context, s client.NamedSnapshot, held bool) error
	RemoveRoutineSnapshot(ctx context.Context, s client.NamedSnapshot) error
	InSnapshot(s client.NamedSnapshot) client.API
	FreshPolicies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error)
	Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error)
}

// Job describes a copy. The caller ensures that its runs do not overlap.
type Job struct {
	Options
	Name, Host string
	Cluster    Cluster
	ClusterID  string       // "": unknown
	Source     string       // the path of Root
	Root       eggs.InodeID // the directory to copy

	CrossVolumes, AllowDeletes, Resync, TakeOver bool
	DropLastCopies                               bool // see holdLastCopies

	DeletionsFile   string        // gets the keys that a refused run would delete
	CheckpointEvery time.Duration // 0: after each batch
	Transfers       int           // how many large files the store takes at a time; 0: one
	Say             func(message string)
}

// run is the state of one call of Copy.
type run struct {
	Job
	temp              *spill.Dir
	record            Record
	snapshots         []client.NamedSnapshot // the job's, when the run began
	stuck             *client.NamedSnapshot  // of the pending run, if a new one is to supersede it
	uploaded, deleted int64
}

// Copy brings the copy up to date, and returns its record. Files that could not be copied are no error: see
// Record.Exceptions. The error is a Refusal if an operator has to decide.
func Copy(ctx context.Context, job Job) (Record, error) {
	job.Options = job.withDefaults()
	r := &run{Job: job, temp: spill.New(ctx, job.Spill)}
	err := r.prepare(ctx)
	if err == nil {
		err = r.finishInterrupted(ctx)
	}
	if err == nil {
		err = r.copyPresent(ctx)
	}
	if err == nil {
		if err := r.updateMarkers(ctx); err != nil {
			r.sayf("the cluster's warnings about this copy could not be updated: %s", display.ErrorText(err))
		}
	}
	if errors.Is(err, manifest.ErrDamaged) {
		err = refuse("%v. If the source is intact, run with --resync, which writes a new one", err)
	}
	return r.record, err
}

func (r *run) sayf(format string, a ...any) {
	if r.Say != nil {
		r.Say(fmt.Sprintf(format, a...))
	}
}

func (r *run) save(ctx context.Context) error {
	r.record.Host = r.Host
	return r.record.write(ctx, r.Store)
}

func (r *run) prepare(ctx context.Context) (err error) {
	if r.record, err = ReadRecord(ctx, r.Store); err != nil {
		return err
	}
	if r.snapshots, err = r.listSnapshots(ctx); err != nil {
		return err
	}
	if r.Resync {
		err = r.forgetDamagedManifests(ctx)
	} else {
		err = r.checkHistory(ctx)
	}
	if err != nil {
		return err
	}
	// These are of runs that ended before they changed the copy.
	return r.removeSnapshots(ctx, func(s client.NamedSnapshot) bool { return !s.Held })
}

// forgetDamagedManifests lets a resync go on without them.
func (r *run) forgetDamagedManifests(ctx context.Context) error {
	sums := []*string{&r.record.Manifest}
	if r.record.Cleanup != nil {
		sums = append(sums, &r.record.Cleanup.Former)
	}
	for _, sum := range sums {
		if _, err := r.openChecked(ctx, *sum); errors.Is(err, manifest.ErrDamaged) {
			r.sayf("%v; a new one is written", err)
			*sum = ""
		} else if err != nil {
			return err
		}
	}
	if r.record.Manifest == "" {
		r.record.Cleanup = nil
	}
	return nil
}

// finishInterrupted completes the last run, and gives a copy of format 1 its manifest.
func (r *run) finishInterrupted(ctx context.Context) error {
	pending := r.record.Pending
	switch {
	case r.record.Cleanup != nil:
		r.sayf("finishing the interrupted copy of %s", r.record.Snapshot.Name)
		// Release 0.4 held objects after its commit.
		if c := r.record.Cleanup; !c.Deleted && !r.record.Held && r.record.Exceptions > 0 {
			if err := r.holdLastCopies(ctx, c.Run, c.Former, r.record.Manifest); err != nil {
				return err
			}
		}
		return r.cleanUp(ctx)
	case r.Resync:
		return nil
	case r.record.Format == 1:
		pending = &Pending{Snapshot: *r.newestRecorded(), Run: newRunID(), Resync: true}
		r.sayf("adding a manifest to the copy of %s, which reads every file once", pending.Name)
	case pending == nil:
		return nil
	default:
		r.sayf("finishing the interrupted copy of %s", pending.Name)
	}
	snapshot, _ := r.find(&pending.Snapshot) // checkHistory has found it
	p, err := r.makePlan(ctx, snapshot, pending.Resync)
	if err != nil {
		return err
	}
	defer p.changes.Close()
	checkpoint := pending.Checkpoint
	err = r.carryOut(ctx, p, pending)
	if err != nil && ctx.Err() == nil && pending.Checkpoint == checkpoint && r.maySupersede(err) {
		r.sayf("%s has failed again, and gives way to a newer snapshot: %s", pending.Name, display.ErrorText(err))
		r.stuck = &snapshot
		return nil
	}
	return err
}

func newRunID() string { return rand.Text()[:12] }

// copyPresent copies a new snapshot.
func (r *run) copyPresent(ctx context.Context) error {
	if base := r.record.Snapshot; !r.Resync && base != nil && base.ID != r.Root.String() {
		return refuse("%q is not the directory that was copied. %s", r.Source, resyncAdvice)
	}
	snapshot, err := r.makeSnapshot(ctx)
	if err != nil {
		return err
	}
	p, err := r.makePlan(ctx, snapshot, r.Resync)
	if err != nil {
		return err
	}
	defer p.changes.Close()
	if err := r.checkDeletions(ctx, p); err != nil {
		return err
	}
	r.record.Job, r.record.Cluster, r.record.Source = r.Name, r.ClusterID, r.Source
	pending := &Pending{Snapshot: snapshotOf(snapshot), Run: newRunID(), Resync: r.Resync}
	if r.stuck != nil {
		if err := r.supersede(ctx, p, pending); err != nil {
			return err
		}
	}
	return r.carryOut(ctx, p, pending)
}

// carryOut takes a run from its step 2 to its end.
func (r *run) carryOut(ctx context.Context, p *plan, pending *Pending) error {
	r.record.Pending = pending
	if err := r.save(ctx); err != nil {
		return err
	}
	if err := r.Cluster.HoldSnapshot(ctx, p.snapshot, true); err != nil {
		return err
	}
	sum, totals, err := r.upload(ctx, p)
	if err == nil && totals.Problems > 0 {
		err = r.holdLastCopies(ctx, pending.Run, r.record.Manifest, sum)
	}
	if err != nil {
		return err
	}
	r.record.Pending = nil
	r.record.Cleanup = &Cleanup{Run: pending.Run, Resync: pending.Resync, Former: r.record.Manifest}
	r.record.setBase(&pending.Snapshot, sum, totals)
	if err := r.save(ctx); err != nil {
		return err
	}
	return r.cleanUp(ctx)
}
