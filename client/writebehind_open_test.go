package client_test

import (
	"bytes"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/testing/bubble"
)

// TestUnlinkedPendingFileStaysReadable: a file that is unlinked while its link is pending is still found by its id, as
// it is without write-behind. A program may have it open.
func TestUnlinkedPendingFileStaysReadable(t *testing.T) {
	for how, remove := range map[string]func(x *writeBehindTest){
		"unlink":  func(x *writeBehindTest) { x.ok(x.wb.Unlink(bg, x.dir, "file", 0)) },
		"replace": func(x *writeBehindTest) { x.put("file") },
		"rename": func(x *writeBehindTest) {
			x.put("new")
			x.ok(x.wb.Rename(bg, x.dir, "new", x.dir, "file", false))
		},
	} {
		t.Run(how, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newWriteBehindTest(t)
				x.put("first")
				x.ok(x.wb.Sync(bg))
				release := x.hold()
				id := x.put("file")
				remove(x)
				release()
				for _, c := range []*client.Client{x.wb, x.other} {
					a, err := c.Stat(bg, id)
					x.ok(err)
					data, err := contentOf(c, id)
					if x.ok(err); string(data) != "file" || a.Size != 4 {
						t.Fatalf("the file has %q and size %d", data, a.Size)
					}
				}
			})
		})
	}
}

// TestClosedWriterLeavesPendingFileAlone: a deferred Close hands the file over to write-behind. The writer still
// describes it, but no longer changes it, and does not wait for its link.
func TestClosedWriterLeavesPendingFileAlone(t *testing.T) {
	for how, size := range map[string]int{"inline": 100, "deferred upload": 100 << 10} {
		t.Run(how, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				x := newWriteBehindTest(t)
				x.put("first")
				x.ok(x.wb.Sync(bg))
				w, err := x.wb.CreateFile(bg, x.dir, "file", client.CreateOptions{Mode: 0o644, Exclusive: true})
				x.ok(err)
				want := content(size)
				_, err = w.Write(want)
				x.ok(err)
				release := x.hold()
				mustClose(t, w)
				if a := w.Attr(); x.wb.Pending() != 1 || a.Size != int64(size) || a.Transient {
					t.Fatalf("%d changes are pending, and the writer reports %+v", x.wb.Pending(), a)
				}
				mode := uint32(0o600)
				w.SetAttr(client.SetAttr{Mode: &mode})
				w.SetXattrs(map[string][]byte{"user.late": nil})
				w.Rename("late")
				w.Detach()
				w.Abort()
				release()
				x.ok(x.wb.Sync(bg))
				x.ok(w.LinkErr())
				e, err := x.other.Lookup(bg, x.dir, "file")
				if x.ok(err); e.Target != w.ID() || e.Attr.Mode != 0o644 || len(e.Attr.Xattrs) > 0 {
					t.Errorf("the name has %+v", e.Attr)
				}
				got, err := contentOf(x.other, e.Target)
				if x.ok(err); !bytes.Equal(got, want) {
					t.Errorf("the file has %d other bytes", len(got))
				}
			})
		})
	}
}

// TestPendingDirectoryCtime: each change of a directory advances its ctime at once, and the directory shows the
// committed attributes afterwards.
func TestPendingDirectoryCtime(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		x := newWriteBehindTest(t)
		x.put("first")
		mode := uint32(0o700)
		for what, change := range map[string]func(){
			"create": func() { x.put("file") },
			"unlink": func() { x.ok(x.wb.Unlink(bg, x.dir, "first", 0)) },
			"chmod": func() {
				_, err := x.wb.SetAttr(bg, x.dir, client.SetAttr{Mode: &mode})
				x.ok(err)
			},
		} {
			x.ok(x.wb.Sync(bg))
			before, err := x.wb.Stat(bg, x.dir)
			x.ok(err)
			release := x.hold()
			change()
			after, err := x.wb.Stat(bg, x.dir)
			if x.ok(err); after.Ctime <= before.Ctime {
				t.Errorf("%s: ctime was %d and is %d", what, before.Ctime, after.Ctime)
			}
			release()
		}
		x.ok(x.wb.Sync(bg))
		shown, err := x.wb.Stat(bg, x.dir)
		x.ok(err)
		committed, err := x.other.Stat(bg, x.dir)
		if x.ok(err); shown.Ctime != committed.Ctime || shown.Mode != committed.Mode {
			t.Errorf("the client shows %+v, the cluster has %+v", shown, committed)
		}
	})
}
