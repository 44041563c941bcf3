package raftshard

import (
	"cmp"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

// TestAccessChanged: exactly the changes that may let more users in advance the time that queries give for an inode.
// One that an earlier protocol has written begins with its ctime, and keeps that when only the ctime changes.
func TestAccessChanged(t *testing.T) {
	named := acl.ACL{
		{Tag: acl.Owner}, {Tag: acl.User, Rights: 4, ID: 7}, {Tag: acl.OwningGroup}, {Tag: acl.Mask, Rights: 4}, {Tag: acl.Other},
	}
	for _, isDir := range []bool{false, true} {
		const protocol = wire.AccessChangeVersion - 1
		b := newBenchAt(t, protocol)
		b.do(t, b.create(t, "f", []byte("x"))...)
		id := eggs.Root
		stat := func() *wire.Attr {
			view := b.g.mem.View()
			defer view.Close()
			if e, ok := edgeAt(view, eggs.Root, "f", 1<<62); ok && !isDir {
				id = eggs.InodeID(e.Target)
			}
			return attrOf(view, id)
		}
		stat()
		set := func(bits, value uint32) *wire.Verb {
			v := &wire.SetAttr{Id: uint64(id), Set: bits, Mode: value, Uid: value, Gid: value}
			return &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: v}}
		}
		xattr := func(name string, value []byte) *wire.Verb {
			v := &wire.SetXattr{Id: uint64(id), Name: name, Value: value, Remove: value == nil}
			return &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: v}}
		}
		b.do(t, set(setMode, 0o777))
		before := stat()
		if before.AccessChanged != 0 {
			t.Fatalf("protocol %d has recorded the time %d", protocol, before.AccessChanged)
		}
		b.writeAt(wire.AccessChangeVersion)
		last := before.Ctime
		for _, c := range []struct {
			says   string
			verb   *wire.Verb
			widens bool
		}{
			{"a rename", &wire.Verb{Verb: &wire.Verb_Rename{Rename: &wire.Rename{Dir: uint64(eggs.Root), From: "f", To: "g"}}}, false},
			{"a time", set(setMtimeNow, 0), false},
			{"an extended attribute", xattr("user.a", []byte("b")), false},
			{"fewer rights", set(setMode, 0o400), false},
			{"the owner's rights, and writing", set(setMode, 0o722), false},
			{"reading", set(setMode, 0o740), true},
			{"searching", set(setMode, 0o741), true},
			{"the same owner", set(setUID|setGID, 0), false},
			{"another owner", set(setUID, 5), true},
			{"another group", set(setGID, 5), true},
			{"an ACL", xattr(acl.Access, named.Encode()), true},
			{"a wider mask", set(setMode, 0o770), true},
			{"a narrower mask", set(setMode, 0o740), false},
			{"the removal of an ACL, which may have denied", xattr(acl.Access, nil), true},
		} {
			b.do(t, c.verb)
			a := stat()
			now := cmp.Or(a.AccessChanged, a.Ctime)
			if now < last || (now > last) != c.widens {
				t.Errorf("directory %t, %s: the time was %d and is %d", isDir, c.says, last, now)
			}
			last = now
		}
	}
}

// TestEarlierAccess: an inode keeps its latest permissions within a bound, from the last change of protocol 26 on.
func TestEarlierAccess(t *testing.T) {
	protocol := uint32(wire.EarlierAccessVersion - 1)
	x := newLinkShardAt(t, eggs.Root.Shard(), func() uint32 { return protocol })
	chgrp := func(gid uint32) *wire.Attr {
		x.do(t, &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: &wire.SetAttr{Id: x.dir, Set: setGID, Gid: gid}}})
		stat := &wire.Stat{Ids: []uint64{x.dir}, EarlierAccess: true}
		return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_Stat{Stat: stat}}).GetStat().Attrs[0]
	}
	was := chgrp(1)
	if was.EarlierAccess != nil {
		t.Fatalf("protocol %d has recorded %v", protocol, was.EarlierAccess)
	}
	protocol++
	for gid := uint32(2); gid < 500; gid++ {
		is := chgrp(gid)
		n := len(is.EarlierAccess)
		if last := is.EarlierAccess[n-1]; last.Gid != was.Gid || last.Since != was.AccessChanged {
			t.Fatalf("%v stands for group %d since %d", last, was.Gid, was.AccessChanged)
		}
		if n < min(int(gid)-1, 200) || n > 400 || is.EarlierAccess[0].Gid != gid-uint32(n) {
			t.Fatalf("group %d has %d earlier ones, from %v on", gid, n, is.EarlierAccess[0])
		}
		was = is
	}
}
