package fuse

import (
	"os"
	"strings"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// TestWarnsOfOtherPidNamespace: a daemon that cannot identify its callers publishes the files of killed writers. It
// says so, once.
func TestWarnsOfOtherPidNamespace(t *testing.T) {
	r := newTestMount(t)
	warnings := func() int { return strings.Count(r.log.String(), "outside this daemon's pid namespace") }
	r.sh("echo text > f; cat f")
	if n := warnings(); n != 0 {
		t.Fatalf("%d warnings for callers of the daemon's namespace", n)
	}
	header := gofuse.InHeader{NodeId: gofuse.FUSE_ROOT_ID}
	for range 2 {
		in := &gofuse.CreateIn{InHeader: header, Flags: uint32(os.O_WRONLY | os.O_CREATE | os.O_EXCL), Mode: 0o644}
		if st := r.m.fs.Create(nil, in, "f", &gofuse.CreateOut{}); st.Ok() {
			t.Fatal("an existing file was created")
		}
	}
	if n := warnings(); n != 1 {
		t.Errorf("%d warnings, want 1", n)
	}
}
