package node

import (
	"context"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestNarrowSpansAreNoFailure: while a node is down its disks are missing for wide spans. Clients are refused each time,
// and write narrower ones. That once raised the alert that requests fail, with no request that had failed for a program.
func TestNarrowSpansAreNoFailure(t *testing.T) {
	for _, verb := range []*wire.Verb{{Verb: &wire.Verb_InitiateSpan{}}, {Verb: &wire.Verb_LeaseBlocks{}}} {
		var r requests
		method := methodOf(&wire.ShardRequest{Verbs: []*wire.Verb{verb}})
		reply := &wire.ShardReply{Error: wire.ErrorOf(eggs.E("node.Choose", eggs.NoSpace, ""))}
		r.count(t.Context(), method, time.Second, reply, nil)
		if got := r.failed[method].Load(); got != 0 {
			t.Errorf("too few disks for %s: %d failures", methods[method].name, got)
		}
		r.count(t.Context(), method, time.Second, nil, eggs.E(noDataSpace, eggs.NoSpace, ""))
		if got := r.failed[method].Load(); got != 1 {
			t.Errorf("no space in the data directory for %s: %d failures", methods[method].name, got)
		}
	}
}

// TestStartIsNotMeasured: what a starting node asks its own groups is not counted, so it cannot count as a failure.
func TestStartIsNotMeasured(t *testing.T) {
	n := &Node{events: &events{}}
	query := &wire.ShardQuery{Shard: eggs.Shards, Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{}}}
	for want, ready := range []bool{false, true} {
		n.isReady.Store(ready)
		if _, err := n.own(t.Context(), wire.MethodShardQuery, query); err == nil {
			t.Fatal("the query succeeded")
		}
		if counts := n.stats.requests.took[methodOf(query)].Counts(); counts.Total() != uint64(want) {
			t.Errorf("ready %t: %d requests were measured, want %d", ready, counts.Total(), want)
		}
	}
}

// BenchmarkMeasure is what a request to the metadata costs more for being measured.
func BenchmarkMeasure(b *testing.B) {
	var r requests
	ctx := context.Background()
	req, reply := &wire.ShardQuery{Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{}}}, &wire.ShardAnswer{}
	b.ReportAllocs()
	for b.Loop() {
		method, begin := methodOf(req), time.Now()
		r.count(ctx, method, time.Since(begin), reply, nil)
	}
}
