package raftgroup

import (
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
)

// transport is one group's raft.Transport over the connections of all groups.
type transport struct {
	host     *Host
	group    *Group
	id       eggs.GroupID
	consumer chan raft.RPC
}

var (
	_ raft.Transport   = (*transport)(nil)
	_ raft.WithPreVote = (*transport)(nil)
)

// Consumer is what raft takes its requests from.
func (t *transport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr is our ServerID: addresses are resolved when dialling.
func (t *transport) LocalAddr() raft.ServerAddress {
	return raft.ServerAddress(serverID(t.host.cfg.Node))
}

// EncodePeer and DecodePeer carry an address in a vote that raft persists.
func (t *transport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(addr)
}

// DecodePeer is the reverse of EncodePeer.
func (t *transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler ignores raft's short cut for heartbeats. It would run beside raft's own goroutine, and
// could lower the term that a vote has just raised. Then an entry that a later leader lacks could count as
// stored.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

func (t *transport) peer(id raft.ServerID) (*peer, error) {
	n := nodeOf(id)
	if n == 0 || n == t.host.cfg.Node {
		return nil, errNotConnected
	}
	p := t.host.peer(n)
	if p == nil {
		return nil, errNotConnected
	}
	return p, nil
}

// AppendEntries sends heartbeats, and entries while raft finds out how far the follower is. It does not fail
// while the peer is away or has not opened the replica yet, but waits: raft's own back-off would last seconds
// longer than that.
func (t *transport) AppendEntries(
	id raft.ServerID, _ raft.ServerAddress,
	a *raft.AppendEntriesRequest, x *raft.AppendEntriesResponse,
) error {
	p, err := t.peer(id)
	if err != nil {
		return err
	}
	if len(a.Entries) == 0 && a.PrevLogEntry == 0 && a.PrevLogTerm == 0 &&
		a.LeaderCommitIndex == 0 {
		return t.sync(p, a, x, heartbeatTime, func(done func([]byte, error)) error {
			return p.heartbeat(t.id, a.Term, done)
		})
	}
	for end := t.host.now() + int64(reconnect); ; {
		err := t.sync(p, a, x, reconnect, func(done func([]byte, error)) error {
			return t.send(p, a, done)
		})
		if err == nil {
			t.group.noteAppended(p.id, a, x)
			return nil
		}
		if err.Error() != errNoReplica.Error() || t.host.now() > end ||
			!t.pause(a.Term, retryTime) {
			return err
		}
	}
}

// sync waits for p, sends, and waits for the answer.
func (t *transport) sync(
	p *peer, a *raft.AppendEntriesRequest, x *raft.AppendEntriesResponse,
	wait time.Duration, send func(done func([]byte, error)) error,
) error {
	if err := t.await(p, a.Term, wait); err != nil {
		return err
	}
	ch := make(chan reply, 1)
	if err := send(func(b []byte, err error) { ch <- reply{b, err} }); err != nil {
		return err
	}
	select {
	case r := <-ch:
		if r.err != nil {
			return r.err
		}
		return parseAppended(r.body, &p.name, x)
	case <-t.group.done:
		return errNoReplica
	}
}

// pause waits for d. It returns false if this node no longer leads in term.
func (t *transport) pause(term uint64, d time.Duration) bool {
	l := t.group.leadership.Load()
	if l == nil || l.term != term {
		return false
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-l.ctx.Done():
		return false
	}
}

// await waits until p is connected. It fails when this node no longer leads, or after limit.
func (t *transport) await(p *peer, term uint64, limit time.Duration) error {
	p.mu.Lock()
	up := p.up
	p.mu.Unlock()
	select {
	case <-up:
		return nil
	default:
	}
	var deposed <-chan struct{}
	if l := t.group.leadership.Load(); l != nil && l.term == term {
		deposed = l.ctx.Done()
	} else { // this node does not lead yet, or no more
		limit = min(limit, time.Second)
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-up:
		return nil
	case <-deposed:
	case <-p.gone:
	case <-t.group.done:
	case <-timer.C:
	}
	return errNotConnected
}

// send sends an append in frames of about maxChunk. Only the answer to the last one counts: it is a success
// if and only if all before were.
func (t *transport) send(
	p *peer, a *raft.AppendEntriesRequest, done func([]byte, error),
) error {
	// Raft's replication of a term that has just ended reads what the next one's leader wrote, be it the entries
	// or the one before them. The peer would reject that as malformed, and close the connection of all groups.
	if n := len(a.Entries); a.PrevLogTerm > a.Term || n > 0 && a.Entries[n-1].Term > a.Term {
		return errDeposed
	}
	// The log was truncated while raft read from it. Raft tries again, and finds an entry missing.
	if slices.ContainsFunc(a.Entries, raftlog.IsPlaceholder) {
		return raft.ErrLogNotFound
	}
	l := p.current()
	if l == nil {
		return errNotConnected
	}
	rest := *a
	for {
		n, size := 0, 0
		for n < len(rest.Entries) && (n == 0 || size+entrySize(rest.Entries[n]) <= maxChunk) {
			size += entrySize(rest.Entries[n])
			n++
		}
		if !l.window.admit(size, t.group.done) {
			return errNoReplica
		}
		part := rest
		part.Entries = rest.Entries[:n]
		if n == len(rest.Entries) {
			return l.callAppend(t.id, &part, size, true, done)
		}
		err := l.callAppend(t.id, &part, size, true, func([]byte, error) {})
		if err != nil {
			return err
		}
		last := part.Entries[n-1]
		rest.Entries = rest.Entries[n:]
		rest.PrevLogEntry, rest.PrevLogTerm = last.Index, last.Term
	}
}

// heartbeat adds a heartbeat to the next round, which carries those of all groups.
func (p *peer) heartbeat(group eggs.GroupID, term uint64, done func([]byte, error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.link == nil {
		return errNotConnected
	}
	id, err := p.link.register(heartbeatTime+p.host.cfg.Timers.heartbeatRound(), done)
	if err != nil {
		return err
	}
	p.heartbeats = append(p.heartbeats, heartbeat{group, id, term})
	return nil
}

// request sends a request and waits for the answer. It ends at the latest when the connection does, when the
// replica is closed, or after ttl.
func (t *transport) request(p *peer, kind byte, ttl time.Duration, fill func([]byte) []byte) ([]byte, error) {
	l := p.current()
	if l == nil {
		return nil, errNotConnected
	}
	ch := make(chan reply, 1)
	err := l.call(kind, t.id, ttl, true, fill, func(b []byte, err error) { ch <- reply{b, err} })
	if err != nil {
		return nil, err
	}
	select {
	case r := <-ch:
		return r.body, r.err
	case <-t.group.done:
		return nil, errNoReplica
	}
}

// RequestVote asks for a vote.
func (t *transport) RequestVote(
	id raft.ServerID, _ raft.ServerAddress,
	a *raft.RequestVoteRequest, x *raft.RequestVoteResponse,
) error {
	p, err := t.peer(id)
	if err != nil {
		return err
	}
	b, err := t.request(p, frameVote, voteTime, func(b []byte) []byte {
		return appendVote(b, a.Term, a.LastLogIndex, a.LastLogTerm, a.LeadershipTransfer)
	})
	if err != nil {
		return err
	}
	x.RPCHeader = p.name.header
	x.Term, x.Granted, err = parseGranted(b, "vote")
	return err
}

// RequestPreVote asks whether a vote would be given.
func (t *transport) RequestPreVote(
	id raft.ServerID, _ raft.ServerAddress,
	a *raft.RequestPreVoteRequest, x *raft.RequestPreVoteResponse,
) error {
	p, err := t.peer(id)
	if err != nil {
		return err
	}
	b, err := t.request(p, framePreVote, voteTime, func(b []byte) []byte {
		return appendVote(b, a.Term, a.LastLogIndex, a.LastLogTerm, false)
	})
	if err != nil {
		return err
	}
	x.RPCHeader = p.name.header
	x.Term, x.Granted, err = parseGranted(b, "pre-vote")
	return err
}

// TimeoutNow makes the target stand for election at once.
func (t *transport) TimeoutNow(
	id raft.ServerID, _ raft.ServerAddress,
	_ *raft.TimeoutNowRequest, x *raft.TimeoutNowResponse,
) error {
	p, err := t.peer(id)
	if err != nil {
		return err
	}
	_, err = t.request(p, frameTimeoutNow, shortCallTime, nil)
	x.RPCHeader = p.name.header
	return err
}

// InstallSnapshot streams a snapshot over a connection of its own.
func (t *transport) InstallSnapshot(
	id raft.ServerID, _ raft.ServerAddress,
	a *raft.InstallSnapshotRequest, x *raft.InstallSnapshotResponse, data io.Reader,
) error {
	p, err := t.peer(id)
	if err != nil {
		return err
	}
	if err := t.await(p, a.Term, reconnect); err != nil {
		return err
	}
	if err := t.host.sendSnapshot(t.group, p, a, x, data); err != nil {
		return err
	}
	if x.Success {
		t.group.noteMatch(p.id, a.Term, a.LastLogIndex)
	}
	return nil
}
