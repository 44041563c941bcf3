package raftgroup

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// earlyTest is a pipeline to a peer that answers when the test says so.
type earlyTest struct {
	*testing.T
	g    *Group
	link *link
	l    *pipeline
}

func newEarlyTest(t *testing.T) *earlyTest {
	h := &Host{start: time.Now(), peers: map[eggs.NodeID]*peer{}}
	p := newPeer(h, 2)
	near, _ := net.Pipe()
	p.link = &link{peer: p, out: newOutbox(near, &h.counters), calls: map[uint64]*call{}}
	go p.link.out.run()
	t.Cleanup(p.link.out.close)
	h.peers[2] = p
	g := &Group{host: h, done: make(chan struct{})}
	pipe, err := (&transport{host: h, group: g}).AppendEntriesPipeline(serverID(2), "")
	require.NoError(t, err)
	return &earlyTest{t, g, p.link, pipe.(*pipeline)}
}

// appendOf is an append of the entries from first to last.
func appendOf(first, last uint64) *raft.AppendEntriesRequest {
	a := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: first - 1, PrevLogTerm: 3}
	for i := first; i <= last; i++ {
		a.Entries = append(a.Entries, &raft.Log{Index: i, Term: 3, Type: raft.LogCommand, Data: []byte("x")})
	}
	return a
}

// ask does what raft does when the leader has the entries.
func (t *earlyTest) ask(first, last uint64) raft.AppendFuture {
	t.Helper()
	f, err := t.l.AppendEntries(appendOf(first, last), &raft.AppendEntriesResponse{})
	require.NoError(t, err)
	return f
}

// sent checks how many appends were sent until now.
func (t *earlyTest) sent(want uint64) {
	t.Helper()
	if got := t.link.next; got != want {
		t.Fatalf("%d appends were sent, not %d", got, want)
	}
}

func (t *earlyTest) answer(id uint64, success bool) {
	t.link.finish(id, appendAnswer(nil, &raft.AppendEntriesResponse{Term: 3, Success: success}), nil)
}

func (t *earlyTest) ended(f raft.AppendFuture) bool {
	select {
	case <-f.(*pipelinedAppend).done:
		return true
	default:
		return false
	}
}

// TestEarlyAppend: what was sent early is not sent again, and raft gets the answer whether it asks before or after
// that comes.
func TestEarlyAppend(test *testing.T) {
	t := newEarlyTest(test)
	t.g.sendEarly(appendOf(5, 5))
	t.sent(0) // nobody knows yet what the follower has
	f := t.ask(5, 5)
	t.answer(1, true)
	t.g.sendEarly(appendOf(6, 7))
	t.sent(2)
	if g := t.ask(6, 7); t.ended(g) {
		t.Error("an append ended before its answer")
	} else if t.answer(2, true); !g.Response().Success || !f.Response().Success {
		t.Error("a success was lost")
	}
	t.g.sendEarly(appendOf(8, 8))
	t.answer(3, false)
	if t.ask(8, 8).Response().Success {
		t.Error("a refusal became a success")
	}
	t.sent(3)
}

// TestEarlyAppendsAskedForTogether: raft may ask for several at once, whose last answer counts.
func TestEarlyAppendsAskedForTogether(test *testing.T) {
	t := newEarlyTest(test)
	t.ask(1, 1)
	t.g.sendEarly(appendOf(2, 3))
	t.g.sendEarly(appendOf(4, 4))
	f := t.ask(2, 4)
	t.sent(3)
	t.answer(2, true)
	if t.ended(f) {
		t.Error("ended by the first answer of two")
	}
	t.answer(3, true)
	if !f.Response().Success {
		t.Error("a success was lost")
	}
}

// TestEarlyAppendsWithAGap: what raft asks for is sent if not all of it was, and nothing overtakes entries that are
// still to be sent.
func TestEarlyAppendsWithAGap(test *testing.T) {
	t := newEarlyTest(test)
	t.ask(1, 1)
	t.g.sendEarly(appendOf(3, 3))
	t.sent(1)
	t.g.sendEarly(appendOf(2, 2))
	t.sent(2)
	t.ask(2, 3) // 3 was not sent
	t.sent(3)
	t.g.sendEarly(appendOf(4, 6))
	t.sent(4)
	t.ask(4, 5) // raft asks for a part
	t.sent(5)
	t.ask(6, 6)
	t.sent(6)
}

// TestEarlyAppendOfLostConnection: raft learns of it and starts over.
func TestEarlyAppendOfLostConnection(test *testing.T) {
	t := newEarlyTest(test)
	t.ask(1, 1)
	t.g.sendEarly(appendOf(2, 2))
	t.link.finish(2, nil, errLinkLost)
	if f := t.ask(2, 2); f.Response().Success || !errors.Is(f.Error(), errLinkLost) {
		t.Errorf("success %v, %v", f.Response().Success, f.Error())
	}
	_ = t.l.Close()
	t.g.sendEarly(appendOf(3, 3))
	t.sent(2)
}

// TestUnreadResponseIsNoProgress: after a failed append raft sends its entries again, though a later one succeeded. If
// that counted, the archive would drop them, and the member be sent a snapshot.
func TestUnreadResponseIsNoProgress(test *testing.T) {
	t := newEarlyTest(test)
	read, failed := t.ask(1, 1), t.ask(2, 2)
	t.ask(3, 3)
	t.answer(1, true)
	t.link.finish(2, nil, errNoAnswer)
	t.answer(3, true)
	read.Response()
	failed.Response()
	if got := t.g.matched(2, 3); got != 1 {
		t.Errorf("the member is taken to have the log up to %d, and raft continues after 1", got)
	}
}

// TestNotSentEarly: entries that change the group itself, or are large, go when the leader has them.
func TestNotSentEarly(test *testing.T) {
	t := newEarlyTest(test)
	t.ask(1, 1)
	for _, l := range []*raft.Log{
		{Index: 2, Term: 3, Type: raft.LogConfiguration},
		{Index: 2, Term: 3, Type: raft.LogCommand, Data: make([]byte, maxEarly)},
	} {
		t.g.sendEarly(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 1, PrevLogTerm: 3, Entries: []*raft.Log{l}})
	}
	t.sent(1)
}

// TestLazyCommit: followers are told of commits in batches, never of more than is committed, and are never further
// behind than the limits.
func TestLazyCommit(t *testing.T) {
	for _, x := range []struct{ size, batch uint64 }{{100, lazyEntries}, {lazyBytes / 4, 4}, {lazyBytes, 1}} {
		var c lazyCommit
		logs := []*raft.Log{{Data: make([]byte, x.size)}}
		for committed := range uint64(100) {
			if got, want := c.next(committed, logs), committed/x.batch*x.batch; got != want {
				t.Fatalf("entries of %d bytes, %d committed: announced %d, want %d", x.size, committed, got, want)
			}
		}
	}
}

// TestViewAtOfQuietGroup: followers get the state after an entry that is proposed while all replicas wait for it, even
// if too few entries follow to fill a batch.
func TestViewAtOfQuietGroup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, func(cfg *Config) { cfg.Timers.Commit = time.Hour })
		require.NoError(t, c.put(0, "a=1", time.Minute))
		time.Sleep(5 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		index := c.leader(0).host.Group(0).raft.LastIndex() + 2
		var all sync.WaitGroup
		for _, x := range c.nodes {
			all.Go(func() {
				v, err := x.host.Group(0).ViewAt(ctx, index)
				if err != nil {
					t.Errorf("node %s: %v", x.id, err)
					return
				}
				v.Close()
			})
		}
		time.Sleep(time.Second)
		for range 3 {
			require.NoError(t, c.put(0, "a=2", time.Minute))
		}
		all.Wait()
	})
}
