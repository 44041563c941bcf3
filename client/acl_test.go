package client_test

import (
	"bytes"
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// sharedACL returns an ACL with which an inode has a mode. User 7 may do everything, and the owning group may read.
func sharedACL(mode uint32) []byte {
	return acl.ACL{
		{Tag: acl.Owner},
		{Tag: acl.User, Rights: 7, ID: 7},
		{Tag: acl.OwningGroup, Rights: 4},
		{Tag: acl.Mask},
		{Tag: acl.Other},
	}.Chmod(mode).Encode()
}

// wantACL checks the mode and the access ACL of an inode, and the mode that a client without ACLs sees.
func wantACL(t *testing.T, c *client.Client, id eggs.InodeID, mode, stored uint32, access []byte) {
	t.Helper()
	a, err := c.Stat(bg, id)
	must(t, err)
	ans, err := c.Query(bg, &wire.ShardQuery{
		Shard: uint32(id.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(id)}}},
	})
	must(t, err)
	raw := ans.GetStat().Attrs[0]
	if a.Mode != mode || raw.Mode != stored || !bytes.Equal(a.Xattrs[client.AccessACL], access) {
		t.Fatalf("mode %o, stored as %o, with %v; want %o, %o, %x", a.Mode, raw.Mode, a.Xattrs, mode, stored, access)
	}
	if a.ModeWithoutACL() != stored || raw.Xattrs[client.AccessACL] != nil {
		t.Fatalf("without the ACL the mode is %o; the shard has %v", a.ModeWithoutACL(), raw.Xattrs)
	}
}

// The shard changes mode and ACL together, and never stores the mask as the group's rights.
func TestACLAndMode(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{Nodes: 1, Disks: 1})
	for _, id := range []eggs.InodeID{put(t, c, eggs.Root, "f", nil), mkdir(t, c, eggs.Root, "d")} {
		chmod := func(mode uint32) {
			_, err := c.SetAttr(bg, id, client.SetAttr{Mode: &mode})
			must(t, err)
		}
		chmod(0o2000)
		must(t, c.SetXattr(bg, id, client.AccessACL, sharedACL(0o670), false, false))
		wantACL(t, c, id, 0o2670, 0o2640, sharedACL(0o670))
		chmod(0o630)
		wantACL(t, c, id, 0o630, 0o600, sharedACL(0o630))
		chmod(0o600) // it leaves the stored mode as it is
		wantACL(t, c, id, 0o600, 0o600, sharedACL(0o600))

		// The first release copies the stored attribute to a replacement, whose mode may have changed.
		must(t, c.SetXattr(bg, id, acl.StoredAccess, sharedACL(0o674), false, false))
		wantACL(t, c, id, 0o600, 0o600, sharedACL(0o600))

		chmod(0o660)
		for range 2 {
			must(t, c.RemoveXattr(bg, id, client.AccessACL))
			wantACL(t, c, id, 0o660, 0o660, nil)
		}
		minimal := acl.ACL{{Tag: acl.Owner, Rights: 5}, {Tag: acl.OwningGroup, Rights: 1}, {Tag: acl.Other}}
		must(t, c.SetXattr(bg, id, client.AccessACL, minimal.Encode(), false, false))
		wantACL(t, c, id, 0o510, 0o510, nil)
	}
}

// Clients, shards and the coordinator each refuse a bad ACL, without any effect.
func TestBadACLs(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{Nodes: 1, Disks: 1})
	id, bad := put(t, c, eggs.Root, "f", nil), sharedACL(0o777)[:12]
	wantKind(t, c.SetXattr(bg, id, client.AccessACL, bad, false, false), eggs.Invalid)
	wantKind(t, c.SetXattr(bg, id, acl.StoredAccess, bad, false, false), eggs.Invalid)
	wantKind(t, c.SetXattr(bg, id, client.DefaultACL, sharedACL(0o777), false, false), eggs.Invalid)
	must(t, c.SetXattr(bg, id, "user.a", make([]byte, eggs.MaxXattrBytes-20), false, false))
	wantKind(t, c.SetXattr(bg, id, client.AccessACL, sharedACL(0o777), false, false), eggs.TooLarge)
	wantACL(t, c, id, 0o644, 0o644, nil)

	link, err := c.Symlink(bg, eggs.Root, "l", "f", client.CreateOptions{})
	must(t, err)
	wantKind(t, c.SetXattr(bg, link.ID, client.AccessACL, sharedACL(0o777), false, false), eggs.Unsupported)

	w, err := c.Create(bg, eggs.Root, "new", client.CreateOptions{})
	must(t, err)
	w.SetXattrs(map[string][]byte{client.AccessACL: bad})
	_, err = w.Close(bg)
	wantKind(t, err, eggs.Invalid)
	for _, x := range []*wire.NamedValue{{Name: client.DefaultACL, Value: bad}, {Name: "user.a"}} {
		_, err = c.CDC(bg, &wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: &wire.Mkdir{
			Dir: uint64(eggs.Root), Name: "new", Xattrs: []*wire.NamedValue{x},
		}}})
		wantKind(t, err, eggs.Invalid)
	}
	_, err = c.Lookup(bg, eggs.Root, "new")
	wantKind(t, err, eggs.NotExist)
}

// Every kind of client inherits the current default ACL, in each way in which it can create an inode.
func TestACLInheritance(t *testing.T) {
	for _, o := range []client.Options{{}, {Lease: true}, {WriteBehind: true}} {
		bubble.Run(t, func(t *testing.T) {
			world, other := newCluster(t, memcluster.Config{Nodes: 1, Disks: 1, Network: inMemory(t)})
			c, n := world.ClientWith(o), 0
			dir, file := mkdir(t, c, eggs.Root, "d"), client.CreateOptions{Mode: 0o666, Umask: 0o077}
			create := func(o client.CreateOptions, xattrs map[string][]byte) eggs.InodeID {
				_, err := c.Walk(bg, "/d")
				must(t, err)
				n++
				w, err := c.Create(bg, dir, fmt.Sprint(n), o)
				must(t, err)
				w.SetXattrs(xattrs)
				mustClose(t, w)
				return w.ID()
			}
			wantACL(t, c, create(file, nil), 0o600, 0o600, nil)
			must(t, other.SetXattr(bg, dir, client.DefaultACL, sharedACL(0o770), false, false))
			id := create(file, map[string][]byte{"user.a": nil})
			wantACL(t, c, id, 0o660, 0o640, sharedACL(0o660))
			wantACL(t, c, create(file, map[string][]byte{client.AccessACL: nil}), 0o660, 0o660, nil)
			wantACL(t, c, create(client.CreateOptions{Mode: 0o666, NoInherit: true}, nil), 0o666, 0o666, nil)
			own := map[string][]byte{client.AccessACL: sharedACL(0o431)}
			wantACL(t, c, create(file, own), 0o431, 0o401, sharedACL(0o431))

			joined, err := c.Join(bg, dir, "joined", []client.Part{{Name: "2", ID: id}},
				client.JoinOptions{CreateOptions: file})
			must(t, err)
			wantACL(t, c, joined.ID, 0o660, 0o640, sharedACL(0o660))

			sub := dir
			for range 3 {
				a, err := c.Mkdir(bg, sub, "sub", client.CreateOptions{Mode: 0o2775, Umask: 0o077})
				must(t, err)
				sub = a.ID
				wantACL(t, other, sub, 0o2770, 0o2740, sharedACL(0o770))
			}
			must(t, c.RemoveXattr(bg, dir, client.DefaultACL))
			wantACL(t, c, create(file, nil), 0o600, 0o600, nil)
		})
	}
}

// Inheritance costs no request, and write-behind defers the link and the chmod of a file with an ACL.
func TestACLRequests(t *testing.T) {
	for _, o := range []client.Options{{}, {Lease: true}, {WriteBehind: true}} {
		bubble.Run(t, func(t *testing.T) {
			world, other := newCluster(t, memcluster.Config{Nodes: 1, Disks: 1, Network: inMemory(t)})
			c, dir := world.ClientWith(o), mkdir(t, other, eggs.Root, "d")
			must(t, other.SetXattr(bg, dir, client.DefaultACL, sharedACL(0o770), false, false))
			put(t, c, dir, "first", nil)
			must(t, c.Sync(bg))
			const files = 20
			queries, commits := world.Count(wire.MethodShardQuery), world.Count(wire.MethodShard)
			var id eggs.InodeID
			for i := range files {
				id = put(t, c, dir, fmt.Sprint(i), nil)
			}
			if n := world.Count(wire.MethodShardQuery) - queries; n > 0 {
				t.Errorf("%+v: %d queries", o, n)
			}
			a, err := c.SetAttr(bg, id, client.SetAttr{Mode: new(uint32(0o610))})
			must(t, err)
			must(t, c.Sync(bg))
			if n := world.Count(wire.MethodShard) - commits; o.WriteBehind && n > files/4 {
				t.Errorf("%d commits for %d files", n, files)
			}
			wantACL(t, other, id, 0o610, 0o600, a.Xattrs[client.AccessACL])
		})
	}
}
