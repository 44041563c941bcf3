package node

import (
	"context"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Each request counts in the minute in which it ended, and minutes end after an hour.
func TestMinutes(t *testing.T) {
	var m minutes
	var r requests
	done := func() (w work) {
		for i := range methods {
			r.took[i].Add(&w.queries)
			w.failed += r.failed[i].Load()
		}
		return w
	}
	if got := m.at(1000, done()); len(got) != 0 {
		t.Fatalf("nothing was done, and yet %v", got)
	}
	look := methodOf(&wire.ShardQuery{Query: &wire.ShardQuery_Lookup{Lookup: &wire.Lookup{}}})
	for minute := int64(1000); minute < 1100; minute++ {
		m.at(minute, done()) // the one before is over
		for range minute - 999 {
			r.count(context.Background(), look, time.Millisecond, nil, eggs.Timeout)
		}
		got := m.at(minute, done())
		last := got[len(got)-1]
		if last.Number != minute || last.Queries != uint64(minute-999) || last.Failed != last.Queries {
			t.Fatalf("minute %d: %v", minute, last)
		}
		if len(got) != int(min(minute-999, lastMinutes)) {
			t.Fatalf("minute %d: %d minutes", minute, len(got))
		}
		if s := last.SlowestQueries; s < 800 || s > 1000 {
			t.Fatalf("of those that took 1000 µs the slowest took %d", s)
		}
	}
	if got := m.at(2000, done()); len(got) != 0 {
		t.Fatalf("long after: %v", got)
	}
}

// A refusal is no failure, nor is a request that its caller gave up, or one that another node has to answer.
func TestFailures(t *testing.T) {
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	here := context.Background()
	for _, c := range []struct {
		say    string
		ctx    context.Context
		reply  wire.Message
		err    error
		failed uint64
	}{
		{"an answer", here, &wire.ShardReply{}, nil, 0},
		{"a name that exists", here, &wire.ShardReply{Error: wire.ErrorOf(eggs.Exist)}, nil, 0},
		{"no majority", here, nil, eggs.Unavailable, 1},
		{"a full cluster", here, &wire.ShardReply{Error: wire.ErrorOf(eggs.NoSpace)}, nil, 1},
		{"another leader", here, nil, eggs.NotLeader, 0},
		{"a caller that left", gone, nil, eggs.Indeterminate, 0},
	} {
		var r requests
		method := methodOf(&wire.ShardQuery{Query: &wire.ShardQuery_Lookup{}})
		r.count(c.ctx, method, time.Second, c.reply, c.err)
		if n := r.failed[method].Load(); n != c.failed {
			t.Errorf("%s: %d failures", c.say, n)
		}
	}
}

// Every method has a place and a name of its own, also those that are added one day.
func TestMethods(t *testing.T) {
	names := map[string]bool{}
	for _, m := range methods {
		if names[m.name] {
			t.Errorf("%s is there twice", m.name)
		}
		names[m.name] = true
	}
	var r requests
	if len(methods) > len(r.took) || len(methods) != len(placeOf)+epochSteps {
		t.Errorf("%d methods, %d types, capacity for %d", len(methods), len(placeOf), len(r.took))
	}
	for say, req := range map[string]wire.Message{
		"lookup":     &wire.ShardQuery{Query: &wire.ShardQuery_Lookup{}},
		"unlink":     &wire.ShardRequest{Verbs: []*wire.Verb{{Verb: &wire.Verb_Rename{}}, {Verb: &wire.Verb_Unlink{}}}},
		"steps":      &wire.ShardRequest{Steps: []*wire.ShardRequest{{}}},
		"cdc_mkdir":  &wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{}},
		"cdc_check":  &wire.CdcQuery{Query: &wire.CdcQuery_Check{}},
		"link_file":  &wire.ShardRequest{Verbs: []*wire.Verb{{Verb: &wire.Verb_LinkFile{}}}},
		"get_spans":  &wire.ShardQuery{Query: &wire.ShardQuery_GetSpans{}},
		"set_policy": &wire.ShardRequest{Verbs: []*wire.Verb{{Verb: &wire.Verb_SetPolicy{}}}},
	} {
		if got := methods[methodOf(req)].name; got != say {
			t.Errorf("%s is counted as %s", say, got)
		}
	}
	if methodOf(&wire.Ping{}) != -1 {
		t.Error("a ping is no request to the metadata")
	}
}
