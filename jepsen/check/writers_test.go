package check

import (
	"strings"
	"testing"
	"time"

	"eggsfs/jepsen/history"
)

// writerCall is a successful call in one second, through a mount's only descriptor. A write is to slot 0.
func writerCall(op string, mount int, second int64, lines ...uint64) history.Event {
	begin := second * int64(time.Second)
	return history.Event{
		Op: op, Process: mount, Other: uint64(mount), Size: 1, Lines: lines, Begin: begin,
		End: begin + int64(time.Second/2), Outcome: history.OK,
	}
}

type writerHistory []history.Event

// expectVerdict requires a failure whose text has want, or success for "".
func expectVerdict(t *testing.T, name string, v Verdict, want string) {
	t.Helper()
	if v.OK != (want == "") || !strings.Contains(v.Text, want) {
		t.Errorf("%s: %+v, want %q", name, v, want)
	}
}

// TestSlots: the checker finds lost, stale and misplaced bytes, and a fault excuses only what it can cause. In each
// history mount 1 writes record 1, and then mount 2 overwrites it with record 2.
func TestSlots(t *testing.T) {
	call := writerCall
	fault := func(name string, mount int, length time.Duration) history.Event {
		e := call("fault", mount, 10)
		e.Name, e.End = name, e.Begin+int64(length)
		return e
	}
	first, second, killed := call("final", 3, 99, 1), call("final", 3, 99, 2), fault(Ended, 2, time.Second)
	damaged, failedSync := second, call("sync", 2, 3)
	damaged.Damage, failedSync.Outcome = "x", history.Unknown
	const lost = "had overwritten"
	for _, c := range []struct {
		name, want string
		events     writerHistory
	}{
		{"the later write wins", "", writerHistory{second}},
		{"concurrent writes mix", "", writerHistory{call("add", 3, 2, 3), call("final", 3, 99, 2, 3)}},
		{"a late close brings back bytes", lost, writerHistory{call("close", 2, 3), call("close", 1, 4), first}},
		{"a part of the slot is old", lost, writerHistory{call("final", 3, 99, 1, 2)}},
		{"the slot is a hole", lost, writerHistory{call("final", 3, 99, 0)}},
		{"a read misses an unsynced write", lost, writerHistory{call("read", 3, 3, 1), second}},
		{"a later kill excuses no read", lost, writerHistory{call("read", 3, 3, 1), killed, second}},
		{"a kill loses an unsynced write", "", writerHistory{failedSync, call("sync", 1, 3), killed, first}},
		{"a kill loses a synced write", lost, writerHistory{call("sync", 2, 3), killed, first}},
		{"a kill loses what another mount read", lost, writerHistory{call("read", 3, 3, 2), killed, first}},
		{"another mount's kill loses a write", lost, writerHistory{fault(Ended, 1, time.Second), first}},
		{"a short pause loses a write", lost, writerHistory{fault(Silent, 2, time.Second), first}},
		{"an eviction loses an unsynced write", "", writerHistory{fault(Silent, 2, time.Minute), first}},
		{"a paused mount is stale", "", writerHistory{fault(Silent, 3, time.Second), call("read", 3, 10, 1), second}},
		{"it stays stale", lost, writerHistory{fault(Silent, 3, time.Second), call("read", 3, 15, 1), second}},
		{"a failover is stale", lost, writerHistory{fault(Outage, 0, time.Second), call("read", 3, 10, 1), second}},
		{"a record is in another slot", "nobody", writerHistory{call("final", 3, 99, 1<<32|2)}},
		{"a record is read early", "nobody", writerHistory{call("read", 3, 1, 2), second}},
		{"bytes are damaged", "damaged", writerHistory{damaged}},
		{"mounts disagree", "differs", writerHistory{killed, first, second}},
		{"there is no final read", "not read", nil},
	} {
		expectVerdict(t, c.name, Slots("slots", append(c.events, call("add", 1, 1, 1), call("add", 2, 2, 2))), c.want)
	}
}

// TestReplaced: the checker finds torn, early and outdated replacements. In each history mount 1 begins first, and
// closes last.
func TestReplaced(t *testing.T) {
	call := writerCall
	first, second, closed := call("final", 3, 99, 1), call("final", 3, 99, 2), call("close", 2, 4, 2)
	damaged := second
	damaged.Damage = "x"
	for _, c := range []struct {
		name, want string
		events     writerHistory
	}{
		{"the later start wins", "", writerHistory{call("read", 3, 3), closed, second}},
		{"the later start never finishes", "", writerHistory{first}},
		{"the later close wins", "had replaced", writerHistory{closed, first}},
		{"the file is missing", "had replaced", writerHistory{call("final", 3, 99)}},
		{"a record appears early", "before its close", writerHistory{call("read", 3, 3, 2), closed, second}},
		{"an unfinished record appears", "before its close", writerHistory{second}},
		{"the file is torn", "damaged", writerHistory{closed, damaged}},
	} {
		events := append(c.events, call("add", 1, 1, 1), call("add", 2, 2, 2), call("close", 1, 5, 1))
		expectVerdict(t, c.name, Replaced("overwrite", events), c.want)
	}
}
