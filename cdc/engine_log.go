package cdc

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// logFinished logs finished transactions, many in one entry, until the leadership ends.
func (e *engine) logFinished() {
	for {
		select {
		case <-e.wakeLog:
		case <-e.ctx.Done():
			return
		}
		delay := time.NewTimer(doneDelay)
		select {
		case <-delay.C:
		case <-e.batchReady:
			delay.Stop()
		case <-e.ctx.Done():
			delay.Stop()
			return
		}
		select {
		case <-e.wakeLog: // this entry has what came meanwhile
		default:
		}
		for e.logFinishedBatch() {
		}
		if e.preallocated.pending() {
			notify(e.wakeLog)
		}
	}
}

// takeFinished takes out of finished what one entry can report, and counts what is left.
func (e *engine) takeFinished() (done []*wire.CdcDone, left int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	n := min(len(e.finished), maxDone)
	done, e.finished = e.finished[:n:n], e.finished[n:]
	return done, len(e.finished)
}

// finishedMayWait reports whether the finished transactions may still wait for an entry that begins others. So a steady
// stream of requests needs no entries for them alone.
func (e *engine) finishedMayWait() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.finished) > 0 && len(e.finished) < maxDone && time.Since(e.finishedAt) < doneDelay
}

// propose logs requests in one entry, which also reports finished transactions.
func (e *engine) propose(rs []*wire.CdcRequest) ([]applied, error) {
	ctx, cancel := progress.WithTimeout(context.Background(), beginTimeout)
	defer cancel()
	if !e.backoff(0, 0) { // this node may lead again by now, with another engine
		return nil, eggs.E("cdc.Do", eggs.Unavailable, "the leadership has ended")
	}
	done, _ := e.takeFinished()
	began := time.Now()
	entry := &wire.CdcEntry{
		Version: wire.Writes(e.c.machine.Facts().Protocol), Clock: int64(e.c.clock()), Begin: rs, Done: done,
	}
	entry.Avoid = e.c.shardsToAvoid(entry)
	claimed := e.claimPreallocated(entry)
	result, err := e.c.group.Propose(ctx, encode(entry))
	if err != nil && len(entry.Done) > 0 { // reported again later: twice does no harm
		e.mu.Lock()
		e.finished = append(e.finished, entry.Done...)
		e.mu.Unlock()
		notify(e.wakeLog)
	}
	answers, ok := result.([]applied)
	e.noteUnclaimed(claimed, answers)
	if err != nil {
		return nil, err
	}
	if !ok || len(answers) != len(rs) {
		return nil, eggs.E("cdc.Do", eggs.Indeterminate, "the group gave no result")
	}
	e.delay.noteBegun(answers, began)
	return answers, nil
}

// logFinishedBatch logs one entry of finished transactions, and tries until it succeeds: reporting one twice does no
// harm. It reports whether there is enough for another whole entry.
func (e *engine) logFinishedBatch() bool {
	paused := e.c.pause.Closed() || e.c.epochPause.Closed()
	idle, abandoned := e.preallocated.endIdle(paused), e.preallocated.takeUncertain()
	if len(idle)+len(abandoned) == 0 && !paused && e.finishedMayWait() {
		notify(e.wakeLog)
		return false
	}
	done, left := e.takeFinished()
	done = append(done, idle...)
	n := len(done) + len(abandoned)
	if n == 0 {
		return false
	}
	entry := &wire.CdcEntry{Version: wire.Writes(e.c.machine.Facts().Protocol), Done: done, Spoilt: abandoned}
	pause := minBackoff
	for {
		entry.Clock = int64(e.c.clock())
		_, err := e.c.group.Propose(e.ctx, encode(entry))
		switch {
		case e.ctx.Err() != nil:
			return false
		case err == nil:
			e.startAbandoned(abandoned)
			if left > 0 {
				notify(e.wakeLog)
			}
			return left >= maxDone
		}
		e.c.log.Warn("finished transactions can't be logged", "count", n, "error", err)
		if !backoff.Sleep(e.ctx, pause) {
			return false
		}
		pause = min(2*pause, maxBackoff)
	}
}
