package vfs

import (
	"cmp"
	"context"
	"maps"
	"time"

	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/pagecache"
)

// pollInterval is how often open changeable files are compared with what other mounts have published. The collector
// leaves a version that was replaced alone for 10 minutes, but only for three such intervals while space is short.
const pollInterval = 5 * time.Second

// pollPatience is how long a round polls one file after the other. It then starts the remaining polls at once.
const pollPatience = time.Second

const (
	// logShare bounds the time that publishing an open log takes, to one part in this many, while the cluster is too
	// old to share spans and the log is larger than logPart.
	logShare = 20
	// logPart is how many bytes a log gets in pollInterval. A file that gets more is not published until it slows down,
	// so that no one sees half of a copy.
	logPart = 1 << 20
)

// pollTask is the periodic work for one open file, or for its locks.
type pollTask struct {
	key any // the *file or the *openName
	run func()
}

// pollRun is one run of a pollTask.
type pollRun struct {
	done  chan struct{}
	ended time.Time // set before done is closed
}

func (r *pollRun) inProgress() bool {
	select {
	case <-r.done:
		return false
	default:
		return true
	}
}

func (fs *FS) pollLoop() {
	interval, runs := cmp.Or(fs.config.PollInterval, pollInterval), map[any]*pollRun{}
	for fs.sleep(interval) {
		maps.DeleteFunc(runs, func(_ any, r *pollRun) bool {
			return !r.inProgress() && time.Since(r.ended) >= interval
		})
		fs.pollRound(runs, interval)
	}
}

// pollRound starts each task that is not in progress, in a goroutine of its own: a mount may wait for an unavailable
// shard without limit, which must not stop the files of other shards. runs has the last run of each task.
func (fs *FS) pollRound(runs map[any]*pollRun, interval time.Duration) {
	patience, cancel := context.WithTimeout(fs.ctx, pollPatience)
	defer cancel()
	for _, task := range fs.pollTasks() {
		var pause time.Duration
		if last := runs[task.key]; last != nil {
			if last.inProgress() {
				continue
			}
			pause = interval - time.Since(last.ended) // a whole interval after a slow poll, too: see logPart
		}
		r := &pollRun{done: make(chan struct{})}
		runs[task.key] = r
		go func() {
			defer close(r.done)
			if fs.sleep(pause) {
				task.run()
			}
			r.ended = time.Now()
		}()
		select {
		case <-r.done:
		case <-patience.Done():
		}
	}
}

// sleep reports false if the FS is closed first.
func (fs *FS) sleep(d time.Duration) bool {
	select {
	case <-fs.ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Poll updates open changeable files to what other mounts have published, for programs that only wait, publishes logs
// that programs keep open, and checks the locks. It does one file after the other, and returns when all are done. The
// FS does the same in the background every Config.PollInterval, for each file independently.
func (fs *FS) Poll() {
	for _, task := range fs.pollTasks() {
		task.run()
	}
}

func (fs *FS) pollTasks() (tasks []pollTask) {
	for _, f := range changeableOf(fs.inodes.all()) {
		tasks = append(tasks, pollTask{f.file, f.poll})
	}
	for _, file := range fs.locks.sharedFiles() {
		tasks = append(tasks, pollTask{file, func() { fs.locks.poll(file) }})
	}
	return tasks
}

func (f *changeable) poll() {
	f.fs.unsettled.settleFile(f.file)
	_ = f.update(f.fs.ctx) // the next poll tries again
	f.publishLog()
	f.retainBase(f.fs.ctx)
}

// growth tells a log from a copy. file.io guards it.
type growth struct {
	begun  time.Time // when a writer opened the file alone or without changes, or it was truncated to nothing
	recent int64     // bytes written since the last poll
}

// isLog reports whether the changes are to be published without a close: the file is new or grows at its end, and does
// so slowly. Without O_APPEND it must have been watched for a whole interval, since any copy is small at first. io is
// held.
func (f *changeable) isLog() bool {
	isNew := f.id == 0 || f.claim.Now().Naming == claim.Announced
	return (isNew || f.changes.AtEnd()) && f.growth.recent <= logPart && f.hasCheapVersions() &&
		(f.changes.Appends() || time.Since(f.growth.begun) >= pollInterval)
}

// isLogDue reports whether the file is a log with changes that can be published. io is held.
func (f *changeable) isLogDue() bool {
	return f.state.unpublished() && f.hasName() && f.err == nil && f.isLog()
}

// resumeStream prepares a write at off. A file that was published as a log or by link(2), and then turns out to be a
// large copy, goes back to being a stream, since the spill file could not hold it. io is held.
func (f *file) resumeStream(off int64) error {
	if !f.body.HasBase() || off < f.body.Size() || f.changes.Growth() <= f.fs.config.Limits.FileMemory ||
		!f.isChangeable() && !f.info().at.inAnchor() {
		return nil
	}
	f.dropWriter()
	w, err := f.newWriter()
	if err == nil {
		err = f.body.Checkpoint(w)
	}
	if err != nil {
		f.dropWriter()
	}
	return err
}

// publishLog publishes what programs have added to a file that they keep open. A log is read from the front, so that
// each part of it is whole.
func (f *changeable) publishLog() {
	defer f.settle(pagecache.Publish)
	f.io.Lock()
	defer f.io.Unlock()
	complete := f.isLogDue() && f.awaitWriteEnd()
	if f.changeable.Load() != f { // it was renamed into a write-once directory since Poll listed it
		return
	}
	due := complete && f.isLogDue()
	f.growth.recent = 0
	if !due {
		return
	}
	resent := !f.fs.client.SharesSpans() && f.body.Size() > logPart // otherwise a slow publish has only waited
	if resent && time.Since(f.lastCommit) < logShare*f.commitTook {
		return
	}
	if f.keepStream() == nil {
		_ = f.commit() // it logs a failure, and the next poll tries again
	}
}
