package raftgroup

import (
	"log/slog"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
)

// TruncateLimits says when to truncate the log, and how far. A zero field means the default.
type TruncateLimits struct {
	Limit int64 // bytes
	Tail  int64 // bytes
}

// keptLog is how long the log may become, in bytes, for the receivers of snapshots: some minutes of many
// small files. Beyond it, entries are removed although a receiver needs them. More lets receivers catch up
// under more writes, and costs disk and a longer start. It applies only while the archive may not take as much.
const keptLog = 512 << 20

// heldPause is the time between two tries at a log that a group holds, unless it grows.
const heldPause = 10 * time.Second

// truncator truncates a node's log, that is the logs of all groups at once.
//
// Why no acknowledged change is lost: an entry may be removed once its effect is durable in the state store.
// A group's applied index is written in the same batch as the effects of the entries up to it, and batches
// become durable in order. The index is read before the flush begins. So after the flush, each index read is
// durable with all that it covers. Entries below it are needed neither for a replay nor by raft, which starts
// at the stored index. A group in the middle of installing a snapshot gives 0: its index means nothing.
//
// raft is not asked to take snapshots. It refuses for a group that applied nothing since the start, and that
// group's old entries would keep the file from being truncated. raft copes with a truncated log: if it lacks
// an entry that a follower needs, it sends the store as a snapshot. So raft's own snapshots stay off
// (SnapshotThreshold and SnapshotInterval at their greatest).
type truncator struct {
	log    *raftlog.Log
	state  *statestore.Store
	limits TruncateLimits
	logger *slog.Logger

	// needed tells from which entry on the receivers of snapshots need the groups' logs; nil: none does.
	needed func() *[eggs.Groups]uint64
	kept   int64 // keptLog, but in tests

	archive func() // saves entries before they are truncated

	again  int64     // up to this many bytes of the log another try is useless
	heldAt time.Time // when a truncation last left the log above its limit, although no receiver needed it
}

func newTruncator(s *store, limits TruncateLimits, logger *slog.Logger) *truncator {
	if limits.Limit == 0 {
		limits.Limit = raftlog.DefaultLimit
	}
	if limits.Tail == 0 {
		limits.Tail = raftlog.DefaultTail
	}
	return &truncator{
		log: s.log, state: s.state, limits: limits, logger: logger, kept: keptLog,
		needed: func() *[eggs.Groups]uint64 { return nil }, archive: func() {},
	}
}

// run truncates the log if it has become too long, and returns how many bytes that freed. When there is nothing to
// do it costs nothing.
func (t *truncator) run() (int64, error) {
	if t.log.Bytes() <= t.limits.Limit {
		return 0, nil
	}
	needed := t.stillNeeded()
	held := needed != nil || time.Since(t.heldAt) < heldPause
	if held && t.log.Bytes() <= t.again {
		return 0, nil
	}
	var durable [eggs.Groups]uint64
	for i := range durable {
		var err error
		if durable[i], err = t.state.ReplayFrom(eggs.GroupID(i)); err != nil {
			return 0, err
		}
		if needed != nil && needed[i] != 0 {
			durable[i] = min(durable[i], needed[i])
		}
	}
	if err := t.state.Flush(); err != nil {
		return 0, err
	}
	t.archive()
	freed, err := t.log.Truncate(t.limits.Tail, &durable)
	t.again = t.log.Bytes() + t.limits.Limit/4 // a useless flush each second would make many small tables
	if t.heldAt = (time.Time{}); needed == nil && t.log.Bytes() > t.limits.Limit {
		t.heldAt = time.Now()
	}
	return freed, err
}

// stillNeeded returns what the receivers of snapshots need, or nil if the log has become too long for that.
func (t *truncator) stillNeeded() *[eggs.Groups]uint64 {
	needed := t.needed()
	if needed != nil && t.log.Bytes() > t.kept {
		t.logger.Warn("the log is truncated though the receiver of a snapshot needs it, and will be sent another one",
			"bytes", t.log.Bytes())
		return nil
	}
	return needed
}

// truncate keeps the log short for as long as the host is open.
func (h *Host) truncate() {
	defer h.wg.Done()
	t := newTruncator(h.store, h.cfg.Truncate, h.log)
	a := &archiver{host: h}
	t.archive = a.keep
	t.needed = func() *[eggs.Groups]uint64 {
		if a.budget() >= keptLog {
			return nil
		}
		return h.neededLogs()
	}
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-tick.C:
		}
		a.release()
		freed, err := t.run()
		if err != nil {
			h.log.Error("the log was not truncated", "err", err)
		}
		if freed > 0 {
			h.counters.truncated.Add(uint64(freed))
			h.log.Info("truncated the log", "bytes", freed)
		}
	}
}
