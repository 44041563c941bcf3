package cdc

import (
	"context"
	"sync"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// shardSet is all the shards, as the tests see them: the steps of the CDC, the clients' verbs, and all contents.
type shardSet interface {
	// deliver has a step arrive at its shard.
	deliver(r *wire.ShardRequest) *wire.ShardReply

	// link makes a file or symlink and its edge, replacing a file.
	link(dir uint64, name string, kind eggs.InodeKind) (uint64, error)
	// unlink makes an owned snapshot version and answers its target and time.
	unlink(dir uint64, name string) (uint64, int64, error)
	// within renames within one directory.
	within(dir uint64, from, to string) error
	// undelete gives the file of an owned snapshot version a free name in the same directory.
	undelete(p snapshotVersion, to string) error
	// collect forgets a removed directory without snapshots.
	collect(dir uint64) error

	// contents is the whole state.
	contents() *namespace
	// faults runs the shards' own checks.
	faults() []string
}

// network delivers requests from the CDC to the shards; it implements Shards. It keeps every request, so that a test
// can deliver it again, late.
type network struct {
	shardSet
	mu     sync.Mutex
	record []*wire.ShardRequest
	old    []*wire.ShardRequest // earlier records
	sent   int
	quick  bool // keep no record

	// before and after surround a delivery. An error is what the CDC gets.
	before func(n int, r *wire.ShardRequest) error
	after  func(n int, r *wire.ShardRequest) error
}

func (p *network) Do(ctx context.Context, r *wire.ShardRequest) (*wire.ShardReply, error) {
	p.mu.Lock()
	p.sent++
	n, before, after := p.sent, p.before, p.after
	if !p.quick {
		p.record = append(p.record, r)
	}
	p.mu.Unlock()
	if before != nil {
		if err := before(n, r); err != nil {
			return nil, err
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, &eggs.Error{Op: "test.Do", Kind: eggs.Indeterminate, Err: err}
	}
	reply := p.deliver(r)
	if after != nil {
		if err := after(n, r); err != nil {
			return nil, err
		}
	}
	return reply, nil
}

// forget begins a new record.
func (p *network) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.old = append(p.old, p.record...)
	p.sent, p.record = 0, nil
}

// resend delivers again what was sent before forget.
func (p *network) resend() {
	p.mu.Lock()
	old := p.old
	p.mu.Unlock()
	for _, r := range old {
		p.deliver(r)
	}
}

// sentSoFar answers the record. A deposed leader may still be writing to it.
func (p *network) sentSoFar() []*wire.ShardRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record
}

// stepsOf lists the steps of a request.
func stepsOf(r *wire.ShardRequest) []*wire.ShardRequest {
	if len(r.Steps) > 0 {
		return r.Steps
	}
	return []*wire.ShardRequest{r}
}

// steps counts the different steps that were sent. It leaves out those of the transaction that made the directory
// before, and those that remove an abandoned inode: whether there are any depends on when the leader failed.
func (p *network) steps(before uint64) int {
	type step struct {
		transaction uint64
		number      uint32
	}
	set, unmade, other := map[step]bool{}, map[uint64]bool{}, map[uint64]bool{}
	for _, r := range p.sentSoFar() {
		for _, r := range stepsOf(r) {
			set[step{r.Fence.Transaction, r.Fence.Step}] = true
			if made := r.Verbs[0].GetCreateDirectory(); made != nil && made.Id == before {
				other[r.Fence.Transaction] = true
			}
			if r.Verbs[0].GetUncreateDirectory() != nil {
				unmade[r.Fence.Transaction] = true
			}
		}
	}
	for t := range unmade {
		if !set[step{t, stageSecond << 8}] {
			other[t] = true // an abandoned inode
		}
	}
	n := 0
	for s := range set {
		if !other[s.transaction] {
			n++
		}
	}
	return n
}
