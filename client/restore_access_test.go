package client_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestRestoreUndoesNoChmod: a version that replaced its file brought its wider mode or ACL back.
func TestRestoreUndoesNoChmod(t *testing.T) {
	shared := acl.ACL{
		{Tag: acl.Owner, Rights: 6},
		{Tag: acl.User, Rights: 4, ID: 7},
		{Tag: acl.OwningGroup, Rights: 4},
		{Tag: acl.Mask, Rights: 4},
		{Tag: acl.Other},
	}.Encode()
	for _, x := range []struct {
		says             string
		old, now, want   uint32
		oldACL, nowACL   bool
		linked, keepsACL bool
	}{
		{says: "made private", old: 0o4755, now: 0o600, want: 0o700},
		{says: "made public", old: 0o600, now: 0o666, want: 0o600},
		{says: "a removed link", old: 0o644, now: 0o640, want: 0o640, linked: true},
		{says: "the ACL was removed", old: 0o640, now: 0o640, want: 0o640, oldACL: true},
		{says: "the same ACL", old: 0o640, now: 0o640, want: 0o640, oldACL: true, nowACL: true, keepsACL: true},
	} {
		t.Run(x.says, func(t *testing.T) {
			c, ctx := memcluster.New(t, memcluster.Config{Nodes: 1, Disks: 1}).Client(), t.Context()
			put := func(size int, mode uint32, withACL bool) {
				id := memcluster.Put(t, c, eggs.Root, "f", size)
				_, err := c.SetAttr(ctx, id, client.SetAttr{Mode: &mode})
				require.NoError(t, err)
				if withACL {
					require.NoError(t, c.SetXattr(ctx, id, acl.Access, shared, false, false))
				}
			}
			put(1, x.old, x.oldACL)
			if x.linked {
				_, err := c.Link(ctx, eggs.Root, "f", eggs.Root, "other")
				require.NoError(t, err)
			}
			then := eggs.TimeOf(wait.Instant())
			require.NoError(t, c.Unlink(ctx, eggs.Root, "f", 0))
			put(2, x.now, x.nowACL)
			require.NoError(t, c.Restore(ctx, "/f", client.Restore{At: then, Replace: true}))
			a, err := c.Walk(ctx, "/f")
			require.NoError(t, err)
			if a.Size != 1 || a.Mode != x.want || (a.Xattrs[acl.Access] != nil) != x.keepsACL {
				t.Errorf("the file has %d bytes, the mode %o and the attributes %v", a.Size, a.Mode, a.Xattrs)
			}
			if other, err := c.Walk(ctx, "/other"); x.linked && (err != nil || other.Mode != x.old) {
				t.Errorf("its other name has the mode %o: %v", other.Mode, err)
			}
		})
	}
}
