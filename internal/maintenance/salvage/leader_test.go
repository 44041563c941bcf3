package salvage

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// leader implements cdc.Group and cdc.Shards for the coordinator that makes a test's history.
type leader struct {
	local
	ctx    context.Context
	engine sync.WaitGroup
}

func (l *leader) clock() eggs.Time { return l.now }

func (l *leader) Propose(_ context.Context, data []byte) (any, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.groups[eggs.CDCGroup].Append(data), nil
}

func (l *leader) Read(context.Context) (statestore.View, error) { return l.Local(), nil }

func (l *leader) Local() statestore.View { return l.groups[eggs.CDCGroup].View() }

func (l *leader) Leads() bool { return true }

func (l *leader) OnLead(f func(context.Context)) { l.engine.Go(func() { f(l.ctx) }) }

// drain waits in a bubble until no transaction is unfinished.
func (l *leader) drain() {
	for hasTransactions(l.Local()) {
		time.Sleep(10 * time.Millisecond)
	}
}

// hasTransactions reports whether a view of the coordinator has an unfinished transaction, and closes the view.
func hasTransactions(view statestore.View) (found bool) {
	defer view.Close()
	view.Scan([]byte{0x02}, []byte{0x03}, false, func(_, _ []byte) bool { // see "Formats" in package cdc
		found = true
		return false
	})
	return found
}
