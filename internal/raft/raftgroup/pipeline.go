package raftgroup

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// maxPipelineLag is how many entries a member may lack when its pipeline starts. Over a pipeline raft sends one append
// for each new batch of entries, so a backlog would stay for as long as the group is idle. Without one it sends all.
const maxPipelineLag = 4 * maxAppend

// AppendEntriesPipeline starts replication with many appends in flight.
func (t *transport) AppendEntriesPipeline(
	id raft.ServerID, _ raft.ServerAddress,
) (raft.AppendPipeline, error) {
	p, err := t.peer(id)
	if err != nil {
		return nil, err
	}
	if t.group.leadership.Load() != nil && t.group.Lag(p.id) > maxPipelineLag {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	l := &pipeline{
		t: t, p: p, sent: make(chan raft.AppendFuture, maxPipelined), closed: make(chan struct{}),
	}
	t.group.addPipeline(l)
	return l, nil
}

// pipeline returns an append to raft as soon as it was sent, in the order of sending. Asking an append for
// its response waits for it. So the capacity of the channel bounds how many are in flight, and none can be
// dropped.
type pipeline struct {
	t      *transport
	p      *peer
	sent   chan raft.AppendFuture
	closed chan struct{}
	once   sync.Once

	mu    sync.Mutex
	next  uint64         // index of the entry after those that were sent; 0: not known
	early []*earlyAppend // sent, and not yet asked for by raft, oldest first
}

// AppendEntries sends one append, unless that was done early; it waits while maxPipelined are in flight.
func (l *pipeline) AppendEntries(
	a *raft.AppendEntriesRequest, x *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	f := &pipelinedAppend{
		group: l.t.group, to: l.p.id, start: time.Now(), args: a, resp: x, done: make(chan struct{}),
	}
	if err := l.reserve(f); err != nil {
		return nil, err
	}
	done := func(b []byte, err error) {
		if err == nil {
			err = parseAppended(b, &l.p.name, x)
		}
		f.finish(err)
	}
	if l.takeEarly(a, done) {
		return f, nil
	}
	if err := l.t.send(l.p, a, done); err != nil { // f is in the channel already, so its reader has to know, too
		f.finish(err)
		return nil, err
	}
	l.noteSent(a)
	return f, nil
}

func (l *pipeline) reserve(f *pipelinedAppend) error {
	select {
	case l.sent <- f:
		return nil
	default:
	}
	timer := time.NewTimer(appendTime)
	defer timer.Stop()
	select {
	case l.sent <- f:
		return nil
	case <-l.closed:
		return raft.ErrPipelineShutdown
	case <-l.t.group.done:
		return raft.ErrPipelineShutdown
	case <-timer.C:
		return errNoAnswer
	}
}

// Consumer returns the appends that were sent.
func (l *pipeline) Consumer() <-chan raft.AppendFuture { return l.sent }

// Close refuses further appends. Those in flight end by themselves.
func (l *pipeline) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.t.group.removePipeline(l)
	})
	return nil
}

// pipelinedAppend is one append in flight.
type pipelinedAppend struct {
	group *Group
	to    eggs.NodeID
	start time.Time
	args  *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	err   error
	done  chan struct{}
}

func (f *pipelinedAppend) finish(err error) {
	if err != nil {
		f.err = err
		*f.resp = raft.AppendEntriesResponse{} // no success: raft gives the pipeline up
	}
	close(f.done)
}

// Error waits for the append to end.
func (f *pipelinedAppend) Error() error {
	if !f.ended() {
		return raft.ErrPipelineShutdown
	}
	return f.err
}

// ended waits until the append ends, or returns false if the replica is closed before.
func (f *pipelinedAppend) ended() bool {
	select {
	case <-f.done:
		return true
	case <-f.group.done:
		return false
	}
}

// Start is when it was sent.
func (f *pipelinedAppend) Start() time.Time { return f.start }

// Request is what was sent.
func (f *pipelinedAppend) Request() *raft.AppendEntriesRequest { return f.args }

// Response waits for the append to end: raft reads it without asking for the error.
//
// Only a response that raft reads counts as progress. After a failure raft reads no more, and continues from the last
// one that it read. The archive must still have those entries.
func (f *pipelinedAppend) Response() *raft.AppendEntriesResponse {
	if !f.ended() {
		return &raft.AppendEntriesResponse{}
	}
	f.group.noteAppended(f.to, f.args, f.resp)
	return f.resp
}
