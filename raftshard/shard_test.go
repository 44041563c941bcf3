package raftshard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestSmallFile: a small file is made and linked in one entry, as most files are.
func TestSmallFile(t *testing.T) {
	b := newBench(t)
	index := b.g.mem.Index()
	r := b.do(t, b.create(t, "a", []byte("hello"))...)
	if got := b.g.mem.Index() - index; got != 2 { // one of them is the lease
		t.Fatalf("%d entries", got)
	}
	id := r.Results[0].GetConstructed().Id
	q, err := b.s.Query(context.Background(), &wire.ShardQuery{
		Shard: uint32(b.shard),
		Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{File: id}},
	})
	if err != nil || q.Error != nil || string(q.GetGetSpans().Spans[0].Inline) != "hello" {
		t.Fatal(err, q)
	}
}

// TestNotLeader: a follower answers NotLeader, and neither does nor refuses the request.
func TestNotLeader(t *testing.T) {
	b := newBench(t)
	req := b.request(b.create(t, "a", []byte("x"))...)
	b.g.follow = true
	_, err := b.s.Do(context.Background(), req)
	if !errors.Is(err, eggs.NotLeader) {
		t.Fatal(err)
	}
	_, err = b.s.Query(context.Background(), &wire.ShardQuery{
		Shard: uint32(b.shard),
		Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{}},
	})
	if !errors.Is(err, eggs.NotLeader) {
		t.Fatal(err)
	}
	if n := b.s.changes.Load(); n != 0 {
		t.Fatalf("%d requests are still counted", n)
	}
}

// TestWrongShard: a request for another shard changes nothing.
func TestWrongShard(t *testing.T) {
	b := newBench(t)
	req := b.request(b.create(t, "a", []byte("x"))...)
	req.Shard++
	r, err := b.s.Do(context.Background(), req)
	if err != nil || eggs.Kind(r.Error.GetKind()) != eggs.Invalid {
		t.Fatal(err, r)
	}
	a, err := b.s.Query(context.Background(), &wire.ShardQuery{Shard: req.Shard})
	if err != nil || eggs.Kind(a.Error.GetKind()) != eggs.Invalid {
		t.Fatal(err, a)
	}
	a, err = b.s.Query(context.Background(), &wire.ShardQuery{Shard: uint32(b.shard)})
	if err != nil || eggs.Kind(a.Error.GetKind()) != eggs.Invalid {
		t.Fatal(err, a)
	}
}

// TestLimits: requests that are too large are refused before they are proposed.
func TestLimits(t *testing.T) {
	b := newBench(t)
	index := b.g.mem.Index()
	many := make([]*wire.Verb, MaxVerbs+1)
	large := make([]*wire.Verb, 33)
	for i := range large {
		large[i] = inlineVerb(1, nil, 0, strings.Repeat("x", eggs.MaxInline))
	}
	for _, verbs := range [][]*wire.Verb{many, large} {
		r, err := b.s.Do(context.Background(), b.request(verbs...))
		if err != nil || eggs.Kind(r.Error.GetKind()) != eggs.TooLarge {
			t.Fatal(err, r)
		}
	}
	if b.g.mem.Index() != index {
		t.Fatal("it was proposed")
	}
}

// blockedGroup is a group that answers nothing until it is released.
type blockedGroup struct {
	*soloGroup
	let chan struct{}
}

func (g *blockedGroup) Propose(ctx context.Context, data []byte) (any, error) {
	<-g.let
	return nil, &eggs.Error{Kind: eggs.Indeterminate}
}

// TestBusy: with a slow majority the requests that wait must not take unbounded memory.
func TestBusy(t *testing.T) {
	b := newBench(t)
	g := &blockedGroup{soloGroup: b.g, let: make(chan struct{})}
	b.s.group = g
	large := strings.Repeat("x", eggs.MaxInline)
	verbs := make([]*wire.Verb, 31) // almost 2 MiB
	for i := range verbs {
		verbs[i] = inlineVerb(1, nil, 0, large)
	}
	var wg sync.WaitGroup
	results := make(chan error, 64)
	for range 64 {
		req := b.request(verbs...)
		wg.Go(func() {
			_, err := b.s.Do(context.Background(), req)
			results <- err
		})
	}
	for range 64 - maxChangeBytes/(31*eggs.MaxInline) {
		if err := <-results; !errors.Is(err, eggs.Busy) {
			t.Fatal(err)
		}
	}
	close(g.let)
	wg.Wait()
	for range len(results) {
		if errors.Is(<-results, eggs.Busy) {
			t.Fatal("a request within the limit was refused")
		}
	}
	if n, size := b.s.changes.Load(), b.s.bytes.Load(); n != 0 || size != 0 {
		t.Fatalf("%d requests of %d bytes are still counted", n, size)
	}
}

// TestBusyByNumber: a request that is refused because there are too many must not change the count of their bytes, so
// that the memory limit still works afterwards. Guard: Do subtracts exactly what it has added, whichever limit is
// exceeded.
func TestBusyByNumber(t *testing.T) {
	b := newBench(t)
	g := &blockedGroup{soloGroup: b.g, let: make(chan struct{})}
	b.s.group = g
	var wg sync.WaitGroup
	for range maxChanges {
		req := b.request()
		wg.Go(func() { b.s.Do(context.Background(), req) })
	}
	wait.Until(t, "all requests are in progress", func() bool { return b.s.changes.Load() == maxChanges })
	large := b.request(inlineVerb(1, nil, 0, strings.Repeat("x", eggs.MaxInline)))
	for range 100 {
		if _, err := b.s.Do(context.Background(), large); !errors.Is(err, eggs.Busy) {
			t.Fatal(err)
		}
	}
	close(g.let)
	wg.Wait()
	if n := b.s.bytes.Load(); n != 0 {
		t.Fatalf("nothing is under way, and has %d bytes", n)
	}
}

// TestGenesis: the first entry, whoever proposes it, writes the format; only one
// shard has the root.
func TestGenesis(t *testing.T) {
	for _, shard := range []eggs.ShardID{eggs.Root.Shard(), eggs.Root.Shard() + 1} {
		key, err := auth.NewKey()
		require.NoError(t, err)
		g := newSoloGroup(NewMachine(shard, key))
		s := New(Config{Shard: shard, Group: g, Machine: g.machine})
		for range 3 {
			s.onLead(context.Background())
		}
		if g.mem.Index() != 1 {
			t.Fatalf("%d entries", g.mem.Index())
		}
		a, err := s.Query(context.Background(), &wire.ShardQuery{
			Shard: uint32(shard),
			Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{}},
		})
		want := uint64(0)
		if shard == eggs.Root.Shard() {
			want = 1
		}
		if err != nil || a.GetShardStat().GetDirectories() != want {
			t.Fatal(err, a)
		}
		g.mem.Close()
	}
}

// TestLaterFormat: a replica that does not know an entry's version must stop.
func TestLaterFormat(t *testing.T) {
	for what, entry := range map[string][]byte{
		"a later version":   encode(&wire.ShardEntry{Version: wire.MaxVersion + 1}),
		"another encoding":  {1, 2, 3},
		"a newer one after": encode(&wire.ShardEntry{Version: wire.MaxVersion + 7, Clock: 9}),
	} {
		b := newBench(t)
		hash := b.g.mem.Hash()
		func() {
			defer func() {
				if err, _ := recover().(error); eggs.KindOf(err) != eggs.Version && eggs.KindOf(err) != eggs.Corrupt {
					t.Errorf("%s: it ends with %v", what, err)
				}
			}()
			t.Errorf("%s: it is answered with %v", what, b.g.apply(entry))
		}()
		if b.g.mem.Hash() != hash {
			t.Errorf("%s: it has an effect", what)
		}
	}
}

// TestStateNamesItsVersion: the state records the latest version of the entries that made it, so that older binaries
// refuse it. A later entry of an earlier version, from a leader that does not know of the new one yet, does not
// change that, and a refused entry counts too.
func TestStateNamesItsVersion(t *testing.T) {
	g := newSoloGroup(NewMachine(eggs.Root.Shard(), nil))
	defer g.mem.Close()
	version := func() uint32 {
		v := g.mem.View()
		defer v.Close()
		b, _ := v.Get([]byte{tableVersion})
		return binary.BigEndian.Uint32(b)
	}
	defer func(v uint32) { wire.MaxVersion = v }(wire.MaxVersion)
	wire.MaxVersion = 3
	for _, row := range []struct{ entry, want uint32 }{{1, 1}, {2, 2}, {1, 2}, {3, 3}, {2, 3}} {
		g.apply(encode(&wire.ShardEntry{
			Version: row.entry, Request: &wire.ShardRequest{Shard: 1, Fence: &wire.Fence{Transaction: 1}},
		}))
		if got := version(); got != row.want {
			t.Errorf("after an entry of version %d the state is of %d, want %d", row.entry, got, row.want)
		}
	}
	g.mem.Reopen(NewMachine(eggs.Root.Shard(), nil))
	wire.MaxVersion = 2
	defer func() {
		if err, _ := recover().(error); eggs.KindOf(err) != eggs.Version {
			t.Errorf("a state of version 3 is opened by who knows 2: %v", err)
		}
	}()
	g.mem.Reopen(NewMachine(eggs.Root.Shard(), nil))
}

// TestPages: pages of a listing join without gap or repetition, by number and by bytes.
func TestPages(t *testing.T) {
	b := newBench(t)
	const n = 300
	for i := range n {
		name := fmt.Sprintf("%d-%s", i, strings.Repeat("n", 200))
		r := b.do(t, b.create(t, name, []byte("x"))...)
		b.do(t, &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: &wire.SetXattr{
			Id: r.Results[0].GetConstructed().Id, Name: "user.x", Value: make([]byte, 4000),
		}}})
		b.do(t, &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{
			Dir: uint64(eggs.Root), Name: name,
		}}})
		b.do(t, b.create(t, name, []byte("x"))...)
	}
	for _, limit := range []uint32{1, 7, 0} {
		seen, after := map[string]bool{}, uint64(0)
		for end := false; !end; {
			a, err := b.s.Query(context.Background(), &wire.ShardQuery{
				Shard: uint32(b.shard),
				Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{
					Dir: uint64(eggs.Root), After: after, Limit: limit, Attrs: true,
				}},
			})
			if err != nil || a.Error != nil || a.SizeVT() > 3<<20 {
				t.Fatal(err, a.Error, a.SizeVT())
			}
			for _, e := range a.GetReadDir().Entries {
				if seen[e.Name] || e.Hash <= after {
					t.Fatalf("%q again", e.Name)
				}
				seen[e.Name], after = true, e.Hash
			}
			end = a.GetReadDir().End
		}
		if len(seen) != n {
			t.Fatalf("limit %d: %d of %d", limit, len(seen), n)
		}
		forth, back := b.past(t, limit, false), b.past(t, limit, true)
		if slices.Reverse(back); len(forth) != n || !slices.Equal(forth, back) {
			t.Fatalf("limit %d: %d of %d names, and %d backwards", limit, len(forth), n, len(back))
		}
	}
}

// past returns the edges of each name of the root that has snapshots, in the order in which they come.
func (b *bench) past(t *testing.T, limit uint32, back bool) (names []string) {
	for after, end := uint64(0), false; !end; {
		a, err := b.s.Query(context.Background(), &wire.ShardQuery{
			Shard: uint32(b.shard),
			Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
				Dir: uint64(eggs.Root), After: after, Limit: limit, Back: back,
			}},
		})
		if err != nil || a.Error != nil {
			t.Fatal(err, a)
		}
		edges := a.GetListSnapshots().Edges
		for i, e := range edges {
			if i == 0 || e.Name != edges[i-1].Name {
				names = append(names, "")
			}
			names[len(names)-1] += fmt.Sprintln(e)
		}
		after, end = a.GetListSnapshots().Next, a.GetListSnapshots().End
	}
	return names
}

// FuzzApply: no entry that can be decoded may make a replica panic.
func FuzzApply(f *testing.F) {
	f.Add(encode(&wire.ShardEntry{Clock: 5, Request: &wire.ShardRequest{
		Shard: uint32(eggs.Root.Shard()), Fence: &wire.Fence{Transaction: 1, Step: 1},
		Verbs: []*wire.Verb{{Verb: &wire.Verb_LockEdge{LockEdge: &wire.LockEdge{Name: "x"}}}},
	}}))
	f.Add(encode(&wire.ShardEntry{Clock: 5, Request: &wire.ShardRequest{
		Shard: uint32(eggs.Root.Shard()),
		Verbs: []*wire.Verb{{Verb: &wire.Verb_OpenSession{}}},
	}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		var e wire.ShardEntry
		if e.UnmarshalVT(data) != nil || e.Version > wire.MaxVersion {
			return
		}
		m := newSoloGroup(NewMachine(eggs.Root.Shard(), nil))
		defer m.mem.Close()
		m.mem.Apply(data)
		m.mem.Apply(data)
		v := m.mem.View()
		defer v.Close()
		if faults := Check(v, eggs.Root.Shard()); len(faults) > 0 && e.Clock >= 0 && e.Clock < 1<<62 {
			t.Fatal(faults[0])
		}
	})
}
