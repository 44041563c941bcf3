package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

func wantReplica(t *testing.T, what string, err error) {
	t.Helper()
	if !client.IsReplica(err) || errors.Is(err, eggs.NotExist) {
		t.Errorf("%s: got %v, want the refusal of a replica", what, err)
	}
}

// TestReplicaRefusesChanges: every kind of change names the replica as its cause, a file already when it is created.
// The mirror's own creations work, and a promotion takes effect at once.
func TestReplicaRefusesChanges(t *testing.T) {
	x := newVolumeTest(t, nil)
	dir := mkdir(t, x.admin, x.volume, "d")
	file := put(t, x.admin, x.volume, "f", []byte("text"))
	mirror, err := mirrors.Follow(bg, x.admin, &wire.Mirror{Volume: uint64(x.volume)})
	must(t, err)
	c := x.w.ConfinedClient(x.volume, client.Options{Lease: true, WriteBehind: true})
	_, err = c.Create(bg, dir, "new", client.CreateOptions{})
	wantReplica(t, "Create", err)
	_, err = c.Mkdir(bg, dir, "new", client.CreateOptions{})
	wantReplica(t, "Mkdir", err)
	_, err = c.Symlink(bg, dir, "new", "f", client.CreateOptions{})
	wantReplica(t, "Symlink", err)
	_, err = c.Link(bg, x.volume, "f", dir, "new")
	wantReplica(t, "Link", err)
	_, err = c.SetAttr(bg, dir, client.SetAttr{MtimeNow: true})
	wantReplica(t, "SetAttr", err)
	wantReplica(t, "SetXattr", c.SetXattr(bg, file, "user.a", nil, false, false))
	wantReplica(t, "Rename", c.Rename(bg, x.volume, "f", x.volume, "g", false))
	wantReplica(t, "Rename to another directory", c.Rename(bg, x.volume, "f", dir, "f", false))
	wantReplica(t, "Unlink", c.Unlink(bg, x.volume, "f", 0))
	wantReplica(t, "Rmdir", c.Rmdir(bg, x.volume, "d"))

	w, err := x.admin.Create(mirror.Context(bg), dir, "mirrored", client.CreateOptions{Exclusive: true})
	must(t, err)
	_, err = w.Close(mirror.Context(bg))
	must(t, err)
	must(t, mirror.Promote(bg))
	put(t, c, dir, "new", nil)
}

// TestFollowDuringWriteBehind: a volume that becomes a replica keeps all changes that write-behind has acknowledged.
func TestFollowDuringWriteBehind(t *testing.T) {
	needs.Time(t)
	for i := range time.Duration(8) {
		bubble.Run(t, func(t *testing.T) { followDuringWriteBehind(t, i*commitTime/3) })
	}
}

const commitTime = 10 * time.Millisecond

func followDuringWriteBehind(t *testing.T, delay time.Duration) {
	x := newVolumeTest(t, nil)
	x.w.SlowCommits(commitTime)
	c := x.w.ClientWith(client.Options{Lease: true, WriteBehind: true})
	dir := mkdir(t, c, x.volume, "d")
	started, acknowledged := make(chan struct{}), make(chan int)
	go func() {
		for n := 0; ; n++ {
			if n == 10 {
				close(started)
			}
			_, err := c.Symlink(bg, dir, fmt.Sprint(n), "target", client.CreateOptions{})
			if err == nil {
				_, err = c.SetAttr(bg, dir, client.SetAttr{UID: new(uint32(n + 1))})
			}
			if err != nil {
				wantReplica(t, "the last change", err)
				acknowledged <- n
				return
			}
		}
	}()
	<-started
	time.Sleep(delay)
	_, err := mirrors.Follow(bg, x.admin, &wire.Mirror{Volume: uint64(x.volume)})
	must(t, err)
	n := <-acknowledged
	must(t, c.Sync(bg))
	if a, err := x.admin.Stat(bg, dir); err != nil || int(a.UID) != n {
		t.Errorf("%d changes were acknowledged, and the directory has %d: %v", n, a.UID, err)
	}
}

// TestInterruptedFollowAndPromote: the next writer completes a change of state that has reached only some shards.
func TestInterruptedFollowAndPromote(t *testing.T) {
	x := newVolumeTest(t, nil)
	dirs, failure := []eggs.InodeID{x.volume, mkdir(t, x.admin, x.volume, "d")}, eggs.E("test", eggs.Invalid, "")
	touch := func(dir eggs.InodeID) error {
		_, err := x.admin.SetAttr(bg, dir, client.SetAttr{MtimeNow: true})
		return err
	}
	x.w.Refuse(wire.MethodShard, 1, failure)
	_, err := mirrors.Follow(bg, x.admin, &wire.Mirror{Volume: uint64(x.volume)})
	wantCause(t, err, eggs.Invalid, "Follow")
	mirror, err := mirrors.TakeOver(bg, x.admin, x.volume)
	must(t, err)
	for _, dir := range dirs {
		wantReplica(t, "after the takeover", touch(dir))
	}
	x.w.Refuse(wire.MethodShard, 1, failure)
	wantCause(t, mirror.Promote(bg), eggs.Invalid, "Promote")
	mirror, err = mirrors.TakeOver(bg, x.admin, x.volume)
	must(t, err)
	if state := mirror.Record().State; state != wire.Mirror_PROMOTING {
		t.Errorf("the state is %v", state)
	}
	must(t, mirror.Promote(bg))
	for _, dir := range dirs {
		must(t, touch(dir))
		memcluster.Mkdir(t, x.admin, dir, "new")
	}
}
