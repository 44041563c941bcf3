package treesync

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/errkind"
	"eggsfs/internal/maintenance/loss"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/spill"
)

// Op is what Apply does with a path.
type Op uint8

// The operations of Apply.
const (
	Keep    Op = iota // the file is right already
	Create            // the name was free
	Replace           // the name gets another file
	Update            // only attributes change
	Remove
)

func (o Op) String() string { return [...]string{"keep", "create", "replace", "update", "remove"}[o] }

// Action is one step of Apply.
type Action struct {
	Op    Op
	Path  string // as in Change
	IsDir bool
	Size  int64
}

// Destination is the tree that Apply changes. Its root is the entry Name of Dir, which is created if necessary, or Dir
// itself if Name is "". For a dry run Dir may be 0: it does not exist.
type Destination struct {
	Client *client.Client
	Dir    eggs.InodeID
	Name   string
}

// ApplyOptions are the settings of Apply. The callbacks may be nil. They are called one at a time.
type ApplyOptions struct {
	// Source is a client of the source's cluster. Inode ids are compared only if it is the destination's.
	Source  *client.Client
	Content Content
	DryRun  bool // report the actions, and change nothing
	// FlattenVolumes copies volumes of the source as plain directories. Otherwise a missing volume is a failure.
	FlattenVolumes bool
	// Mirror is for a destination that only Apply changes, and that was equal to the old tree. Of the policies only the
	// tag files is copied, and volumes are flattened. A fenced writer, an outage or a removed snapshot ends Apply
	// without a call of Failed.
	Mirror bool
	// Clone is for a new volume that nobody uses yet. Its root gets no policy of the source's, and the entries of the
	// S3 gateway are copied like any other.
	Clone bool
	// AcceptLost lets SharedSpans share content that cannot be read. Otherwise such a path is a failure.
	AcceptLost bool

	// Planned gets the number of files that will be examined, and their bytes, before the first action.
	Planned func(files, bytes int64)
	// Done gets each action. With write-behind it is durable only once Apply has succeeded.
	Done func(Action)
	// PolicyDiffers gets each tag that a restore finds changed.
	PolicyDiffers func(PolicyDifference)
	// Failed gets each path that cannot be brought up to date; what is below it is left alone. Apply goes on if it
	// returns nil, and otherwise ends with that error. Without it, Apply ends at the first failure.
	Failed func(path string, err error) error
}

// Apply makes a destination that resembles the old tree of some changes equal to their new tree, as the package
// describes. Kind Stale if the new tree's snapshot is removed.
func Apply(ctx context.Context, changes *Changes, to Destination, o ApplyOptions) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	a := &applier{
		Destination: to, ApplyOptions: o, changes: changes, stop: stop,
		list: changes.sorted, copying: semaphore.NewWeighted(copyMemory),
		filesTags: NewFilesTags(o.Source, changes.source.View),
	}
	err := a.prepare(ctx)
	if err != nil {
		return err
	}
	if !o.Clone && !o.DryRun {
		a.later = &postponed{changes: changes.temp.Strings()}
		defer a.dropPostponed()
	}
	displaced, surplus := a.plan()
	a.hasSurplus = surplus
	for _, pass := range []struct {
		needed bool
		run    func(context.Context)
	}{
		{displaced, func(ctx context.Context) { a.removeEntries(ctx, true) }},
		{true, a.writeAll},
		{surplus, func(ctx context.Context) { a.removeEntries(ctx, false) }},
		{true, a.writePostponed},
		{true, a.finishDirs},
	} {
		if !pass.needed {
			continue
		}
		pass.run(ctx)
		if err := changes.temp.Err(); err != nil {
			stop(err)
		}
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := to.Client.Sync(ctx); err != nil {
			return err
		}
	}
	return nil
}

// applier is the state of one Apply.
type applier struct {
	Destination
	ApplyOptions
	changes *Changes
	stop    context.CancelCauseFunc
	copying *semaphore.Weighted // see copyMemory

	list      *spill.Strings // the changes that a pass visits
	later     *postponed     // nil: a quota's refusal is a failure. Its content is guarded by mu
	checker   *loss.Checker  // of the source; nil: Content reads the source, or AcceptLost is set
	filesTags *FilesTags     // of the source

	// A restore removes nothing that may be the only readable version of a file.
	keptDirs     map[string]bool // directories that are in the way of a file that cannot be read
	hasSurplus   bool
	keepsSurplus atomic.Bool // such a file is missing from the destination, and may have been renamed
	hasFailed    atomic.Bool // some path has

	mu     sync.Mutex      // also held during callbacks
	linked *spill.Strings  // the names that writeEntries leaves to writeLinked
	failed map[string]bool // the last directories that were reported
}

// maxFailedDirs bounds applier.failed. Beyond it a directory may be reported by several passes.
const maxFailedDirs = 10_000

// plan reports the totals, and returns which kinds of removals there are.
func (a *applier) plan() (displaced, surplus bool) {
	var files, bytes int64
	for c := range a.relevantChanges {
		switch {
		case c.Kind == Removed:
			displaced, surplus = displaced || c.displaced, surplus || !c.displaced
		case !c.IsDir():
			files, bytes = files+1, bytes+c.New.Size
		}
	}
	if a.Planned != nil {
		a.Planned(files, bytes)
	}
	return displaced, surplus
}

func (a *applier) relevantChanges(yield func(Change) bool) {
	for record := range a.list.Sorted() {
		if c := decode(record); (a.Clone || !fileattr.BelongsToGateway(c.Path)) && !yield(c) {
			return
		}
	}
}

// report passes the outcome of an operation to the callbacks.
func (a *applier) report(ctx context.Context, op Op, c *Change, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case err == nil:
		if a.Done != nil {
			a.Done(Action{op, c.Path, c.IsDir(), c.New.Size})
		}
	case ctx.Err() != nil || c.IsDir() && a.failed[c.Path]:
	case a.Failed == nil || a.Mirror && AffectsAll(err):
		a.stop(&eggs.Error{Op: "treesync.Apply", Name: c.Path, Err: err})
	default:
		a.hasFailed.Store(true)
		if c.IsDir() {
			if a.failed == nil || len(a.failed) == maxFailedDirs {
				a.failed = map[string]bool{}
			}
			a.failed[c.Path] = true
		}
		if err := a.Failed(c.Path, err); err != nil {
			a.stop(err)
		}
	}
}

// AffectsAll reports whether the cause of a failure would make the remaining paths fail too.
func AffectsAll(err error) bool {
	switch eggs.KindOf(err) {
	case eggs.Unavailable, eggs.NotLeader, eggs.Timeout, eggs.Indeterminate, eggs.Canceled, eggs.Stale,
		eggs.WrongCluster, eggs.Version:
		return true
	}
	return mirrors.IsFenced(err)
}

// lookup returns the attributes of an entry of the destination, or nil. The name "" is the directory itself.
func (a *applier) lookup(ctx context.Context, dir eggs.InodeID, name string) (*client.Attr, error) {
	switch {
	case dir == 0:
		return nil, nil
	case name == "":
		attr, err := a.Client.Stat(ctx, dir)
		return &attr, err
	}
	e, err := a.Client.Lookup(ctx, dir, name)
	return e.Attr, errkind.IgnoreNotExist(err)
}

// refusal returns an error with an explanation for the user.
func refusal(kind eggs.Kind, why string) error {
	return &eggs.Error{Op: "treesync.Apply", Kind: kind, Err: errors.New(why)}
}
