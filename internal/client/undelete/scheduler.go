package undelete

import (
	"cmp"
	"context"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/gate"
)

// scheduler lets a restore have many requests in flight, while only one of its goroutines runs at a time: the one that
// holds turn. A goroutine releases turn while it waits for a Dir. So the rules need no locks, and Options.Each is never
// called concurrently. Any state of the restore may change during a call of a Dir.
type scheduler struct {
	turn gate.Mutex
	// spare is how many goroutines may still start. One that only waits for its tasks does not count, so that the
	// ancestors in a deep tree do not use them up. spare is negative while too many have resumed.
	spare int
	// failure is the first fatal error. No task starts after it.
	failure error
}

// await runs f without the turn.
func (s *scheduler) await(f func()) {
	s.turn.Unlock()
	defer s.turn.Lock()
	f()
}

// lock locks m, whose holder may be waiting for the turn.
func (s *scheduler) lock(m *gate.Mutex) {
	if !m.TryLock() {
		s.await(m.Lock)
	}
}

// run runs a task in the caller, unless the restore has failed. A task returns only fatal errors. run returns the first
// one of the whole restore.
func (s *scheduler) run(task func() error) error {
	if s.failure == nil {
		err := task()
		s.failure = cmp.Or(s.failure, err)
	}
	return s.failure
}

// tasks are steps whose order does not matter. The goroutine that starts them must wait for them.
type tasks struct {
	scheduler *scheduler
	running   int
	ended     sync.WaitGroup
}

// start runs a task in a new goroutine, or in the caller if none is spare. So nothing is queued. It returns the
// restore's failure so far.
func (t *tasks) start(task func() error) error {
	s := t.scheduler
	if s.failure != nil || s.spare <= 0 {
		return s.run(task)
	}
	s.spare--
	t.running++
	t.ended.Go(func() {
		s.turn.Lock()
		defer s.turn.Unlock()
		_ = s.run(task) // wait returns it
		s.spare++
		t.running--
	})
	return nil
}

// wait waits for the tasks that were started, and returns the restore's failure so far.
func (t *tasks) wait() error {
	s := t.scheduler
	if t.running > 0 {
		s.spare++
		s.await(t.ended.Wait)
		s.spare--
	}
	return s.failure
}

// scheduledTree is a Tree whose directories release the turn.
type scheduledTree struct {
	Tree
	scheduler *scheduler
}

func (t scheduledTree) Existing(ctx context.Context, path string) (Dir, error) {
	d, err := t.Tree.Existing(ctx, path)
	return t.scheduler.wrap(d), err
}

// scheduledDir is a Dir that releases the turn during each request, and takes it for each callback.
type scheduledDir struct {
	dir Dir
	*scheduler
}

func (s *scheduler) wrap(d Dir) Dir {
	if d == nil {
		return nil
	}
	return scheduledDir{d, s}
}

// inTurn returns a callback that takes the turn for f.
func inTurn[T any](s *scheduler, f func(T) error) func(T) error {
	return func(x T) error {
		s.turn.Lock()
		defer s.turn.Unlock()
		return f(x)
	}
}

func (d scheduledDir) Versions(ctx context.Context, name string) (versions []Version, err error) {
	d.await(func() { versions, err = d.dir.Versions(ctx, name) })
	return versions, err
}

func (d scheduledDir) History(ctx context.Context, f func([]Version) error) (hidden eggs.Time, err error) {
	d.await(func() { hidden, err = d.dir.History(ctx, inTurn(d.scheduler, f)) })
	return hidden, err
}

func (d scheduledDir) EntriesAt(ctx context.Context, at eggs.Time, into Dir, f func(Version) error) (
	isComplete bool, err error,
) {
	d.await(func() { isComplete, err = d.dir.EntriesAt(ctx, at, into.(scheduledDir).dir, inTurn(d.scheduler, f)) })
	return isComplete, err
}

func (d scheduledDir) Enter(v Version, at eggs.Time) Dir { return d.wrap(d.dir.Enter(v, at)) }

func (d scheduledDir) Moved(ctx context.Context, v Version) (err error) {
	d.await(func() { err = d.dir.Moved(ctx, v) })
	return err
}

func (d scheduledDir) Names(ctx context.Context, f func(string)) (err error) {
	visit := func(name string) {
		d.turn.Lock()
		defer d.turn.Unlock()
		f(name)
	}
	d.await(func() { err = d.dir.Names(ctx, visit) })
	return err
}

func (d scheduledDir) Subdirs(ctx context.Context) (names []string, err error) {
	d.await(func() { names, err = d.dir.Subdirs(ctx) })
	return names, err
}

func (d scheduledDir) Subdir(ctx context.Context, name string) (sub Dir, err error) {
	d.await(func() { sub, err = d.dir.Subdir(ctx, name) })
	return d.wrap(sub), err
}

func (d scheduledDir) Restore(ctx context.Context, e Entry) (res Result, err error) {
	e.From = e.From.(scheduledDir).dir
	d.await(func() { res, err = d.dir.Restore(ctx, e) })
	res.Dir = d.wrap(res.Dir)
	return res, err
}

func (d scheduledDir) Close(ctx context.Context) (err error) {
	d.await(func() { err = d.dir.Close(ctx) })
	return err
}
