package fuse

import (
	"os"
	"syscall"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/load"
)

// TestLoadByVolume: a mount of the root counts each program's bytes in the volume of their file.
func TestLoadByVolume(t *testing.T) {
	r, ann := newVolumeMount(t)
	bob, err := r.api.Walk(t.Context(), "/bob")
	r.ok(err)
	r.mountBoth(func(c *Config) { c.CrossVolumes = true })
	r.sh("dd if=ann/f of=bob/g; dd if=/dev/zero of=top bs=5 count=1")
	got := map[eggs.InodeID]load.Bytes{}
	for _, row := range meterOf(r.m.fs.config.Client).Report().GetRows() {
		if a := row.Actor; a.GetProgram() != "" && row.Ops > 0 && row.ReadBytes+row.WrittenBytes > 0 {
			got[eggs.InodeID(row.Volume)] = load.Bytes{Read: row.ReadBytes, Written: row.WrittenBytes}
		}
	}
	for volume, want := range map[eggs.InodeID]load.Bytes{ann: {Read: 3}, bob.ID: {Written: 3}, eggs.Root: {Written: 5}} {
		if got[volume] != want {
			t.Errorf("volume %v has %+v, want %+v", volume, got[volume], want)
		}
	}
}

// TestUserOfWritebackAndLock: the kernel's writeback counts for the user who has opened the file, and the cluster knows
// the user of a lock.
func TestUserOfWritebackAndLock(t *testing.T) {
	r := newTestMount(t)
	k := killable{newFileSystem(r.m.fs.config, r.m.fs.client, r.api, false)} // without a kernel
	defer k.procs.Close()
	defer k.vfs.Close()
	user := gofuse.InHeader{NodeId: gofuse.FUSE_ROOT_ID}
	user.Uid, user.Pid = 1201, uint32(os.Getpid())
	var out gofuse.CreateOut
	if st := k.Create(nil, &gofuse.CreateIn{InHeader: user, Flags: syscall.O_RDWR, Mode: 0o644}, "f", &out); !st.Ok() {
		t.Fatal(st)
	}
	if who := k.loadKey(&gofuse.InHeader{NodeId: out.NodeId}, transfers(out.Fh)).Actor; who.UID != 1201 {
		t.Errorf("writeback counts for %+v", who)
	}
	msync, o := gofuse.InHeader{Pid: user.Pid}, transfers(out.Fh)
	o.writesBack = out.NodeId
	if who := k.loadKey(&msync, o).Actor; who.UID != 1201 {
		t.Errorf("the writeback of msync(2) counts for %+v", who)
	}

	if st := k.SetLk(nil, &gofuse.LkIn{InHeader: user, Fh: out.Fh, Lk: gofuse.FileLock{Typ: syscall.F_WRLCK}}); !st.Ok() {
		t.Fatal(st)
	}
	_, err := r.api.TestLock(t.Context(), k.config.Root, "f", client.Flock, client.LockRange{}) // recalls a delegation
	r.ok(err)
	held, err := r.api.Registrations(t.Context(), k.config.Root, 0)
	r.ok(err)
	if len(held) != 1 || len(held[0].Locks) != 1 || held[0].Locks[0].Ranges[0].GetUid() != 1201 {
		t.Errorf("the cluster has %v", held)
	}
}

func TestRefusedWriteIsReported(t *testing.T) {
	r := newTestMount(t)
	r.sh("echo one > f; echo two | tee -a f || true")
	got := r.m.fs.requests.meter.Report().GetRefused()
	if len(got) != 1 || got[0].Program != "tee" || got[0].Count != 1 || got[0].Dir != uint64(r.m.fs.config.Root) {
		t.Errorf("the report has %v, want one refusal of tee", got)
	}
}
