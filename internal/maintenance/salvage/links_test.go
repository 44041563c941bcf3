package salvage

import (
	"context"
	"slices"
	"strings"
	"testing"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// removal says when a history removes the file's first name.
type removal int

const (
	never removal = iota
	afterLinks
	beforeLinks // so the first link is refused
)

// linkHistory returns the entries that move a file of the root to /d/x, which is in another shard, link it there as y,
// and remove y. The first so many come before the first link.
func linkHistory(t *testing.T, ofX removal) (log []entry, before int, dir, linked eggs.InodeID) {
	open, closeStore := survivor(t, nil)
	defer closeStore()
	var groups [eggs.Groups]*statestore.Group
	machine := cdc.NewMachine()
	groups[eggs.CDCGroup], _ = open(eggs.CDCGroup, recorder{machine, &log})
	for s := range eggs.Shards {
		groups[s], _ = open(eggs.GroupID(s), recorder{raftshard.NewMachine(eggs.ShardID(s), nil), &log})
	}
	ctx, cancel := context.WithCancel(t.Context())
	l := &leader{ctx: ctx, groups: &groups, version: wire.MaxVersion, now: 1e18}
	defer l.engine.Wait()
	defer cancel()
	c := cdc.New(cdc.Config{Group: l, Machine: machine, Shards: l, Clock: l.clock})
	try := func(r *wire.CdcRequest) *wire.CdcReply {
		opened, err := c.Do(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{}}})
		require.NoError(t, err)
		r.Session, r.Sequence, r.Lowest = opened.Session, 1, 1
		reply, err := c.Do(ctx, r)
		require.NoError(t, err)
		l.drain()
		return reply
	}
	transact := func(r *wire.CdcRequest) *wire.CdcReply {
		reply := try(r)
		require.NoError(t, reply.Error.AsError())
		return reply
	}
	sessions, sequence := map[eggs.ShardID]uint64{}, uint64(0)
	send := func(to eggs.InodeID, verbs ...*wire.Verb) *wire.Result {
		sequence++
		reply, err := l.Do(ctx, &wire.ShardRequest{
			Shard: uint32(to.Shard()), Session: sessions[to.Shard()], Sequence: sequence, Lowest: sequence, Verbs: verbs,
		})
		require.NoError(t, err)
		require.NoError(t, reply.Error.AsError())
		return reply.Results[0]
	}
	openSession := func(to eggs.InodeID) {
		opened := send(to, &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}})
		sessions[to.Shard()] = opened.GetSessionOpened().Session
	}
	transact(&wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: &wire.PutCluster{Id: 1, Replicas: 1}}})
	transact(&wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{
		Node: &wire.NodeFact{Id: 1, Address: "a:1", Protocol: wire.MaxVersion},
	}}})
	root := uint64(eggs.Root)
	openSession(eggs.Root)
	d := transact(&wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: &wire.Mkdir{Dir: root, Name: "d", Mode: 0o755}}}).Id
	if dir = eggs.InodeID(d); dir.Shard() == eggs.Root.Shard() {
		t.Fatal("the directory is in the root's shard")
	}
	openSession(dir)
	file := send(eggs.Root,
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Dir: root, Name: "x"}}},
		&wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{Dir: root, Name: "x"}}}).GetConstructed().Id
	transact(&wire.CdcRequest{Op: &wire.CdcRequest_RenameFile{RenameFile: &wire.RenameFile{
		FromDir: root, From: "x", Target: file, ToDir: d, To: "x",
	}}})

	removeX := &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: d, Name: "x"}}}
	firstLink := &wire.CdcRequest{Op: &wire.CdcRequest_AnchorFile{
		AnchorFile: &wire.AnchorFile{Dir: d, Name: "x", Target: file},
	}}
	if ofX == beforeLinks {
		send(dir, removeX)
		if before = len(log); try(firstLink).Error == nil {
			t.Fatal("a removed name was linked")
		}
		return log, before, dir, eggs.InodeID(file)
	}
	before = len(log)
	anchor := transact(firstLink).Stub.Anchor
	stub := transact(&wire.CdcRequest{Op: &wire.CdcRequest_AddLink{
		AddLink: &wire.AddLink{Dir: d, Name: "y", Anchor: anchor},
	}}).Stub.Id
	send(dir, &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: d, Name: "y"}}})
	send(eggs.Root, &wire.Verb{Verb: &wire.Verb_DropLink{DropLink: &wire.DropLink{Stub: stub, Anchor: anchor}}})
	send(dir, &wire.Verb{Verb: &wire.Verb_ForgetLink{ForgetLink: &wire.ForgetLink{Stub: stub}}})
	if ofX == afterLinks {
		send(dir, removeX)
	}
	return log, before, dir, eggs.InodeID(file)
}

// TestLinksWithShardBehind: whatever the shard of the names or that of the anchor has missed, the counts agree with the
// names afterwards. What remains is reported as for any file that only one shard knows: a removed link, or a file
// whose anchor is lost.
func TestLinksWithShardBehind(t *testing.T) { testLinksWithShardBehind(t, never) }

// TestEndedLinkWithShardBehind: the anchor's shard has missed that a first link was settled, which has ended by now.
// The collector would wait for that link for ever.
func TestEndedLinkWithShardBehind(t *testing.T) { testLinksWithShardBehind(t, afterLinks) }

// TestRefusedLinkWithShardBehind: the deleted name remains the only owner of the file.
func TestRefusedLinkWithShardBehind(t *testing.T) { testLinksWithShardBehind(t, beforeLinks) }

func testLinksWithShardBehind(t *testing.T, ofX removal) {
	bubble.Run(t, func(t *testing.T) {
		log, before, dir, file := linkHistory(t, ofX)
		for _, behind := range []eggs.ShardID{dir.Shard(), eggs.Root.Shard()} {
			left := slices.Clone(log)
			for n := len(log) - 1; n >= before; n-- {
				if left[n].group != behind.Group() {
					continue
				}
				left = slices.Delete(left, n, n+1)
				hasAnchor := slices.ContainsFunc(left[before:], func(e entry) bool { return e.group == file.Shard().Group() })
				for _, f := range linkFaults(t, left, dir) {
					if f.Invariant != 6 || hasAnchor && strings.Contains(f.Text, file.String()) {
						t.Errorf("shard %d without its entries from %d on: %v", behind, n-before, f)
					}
				}
			}
		}
	})
}

// linkFaults opens a survivor, and returns its faults, within the two shards or between them.
func linkFaults(t *testing.T, log []entry, dir eggs.InodeID) []*wire.Fault {
	replay, closeStore := survivor(t, log)
	defer closeStore()
	s, err := Open(replay, nil)
	require.NoError(t, err)
	faults := s.Faults
	for _, shard := range []eggs.ShardID{dir.Shard(), eggs.Root.Shard()} {
		view := s.View(shard.Group())
		faults = append(faults, raftshard.Check(view, shard)...)
		view.Close()
	}
	return faults
}
