package fuse

import (
	"os"
	"strings"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"github.com/moby/sys/mountinfo"

	"eggsfs/internal/testing/require"
)

func TestKernelVersions(t *testing.T) {
	for release, want := range map[string]bool{
		"4.18.0-513.el8.x86_64": true, "6.8.0-generic": true, "6.15.9": true, "": true, "6.16-rc1": false, "7.0.1": false,
	} {
		if got := (kernel{release: release}).writesLate(); got != want {
			t.Errorf("%q writes late: %v, want %v", release, got, want)
		}
	}
}

// TestKernelLacksFeature: the refusal names the option with which the mount works.
func TestKernelLacksFeature(t *testing.T) {
	for _, c := range []struct {
		flag    uint64
		option  string
		without Semantics
	}{
		{gofuse.CAP_POSIX_ACL, "--no-acl", Semantics{NoACL: true}},
		{gofuse.CAP_FLOCK_LOCKS, "--local-locks", Semantics{LocalLocks: true}},
		{gofuse.CAP_POSIX_LOCKS, "--local-locks", Semantics{LocalLocks: true}},
	} {
		k := kernel{flags: ^c.flag}
		if err := k.check(&Config{}); err == nil || !strings.Contains(err.Error(), c.option) {
			t.Errorf("without flag %#x: %v; want %s", c.flag, err, c.option)
		}
		require.NoError(t, k.check(&Config{Semantics: c.without}))
	}
	if checkMountFlags(&Config{NoSymFollow: true}, &mountinfo.Info{Options: "rw,nosuid"}) == nil {
		t.Error("an ignored nosymfollow is accepted")
	}
}

func TestKernelSplitsWrites(t *testing.T) {
	dir := t.TempDir()
	check := func(flags uint64, pages int) {
		t.Helper()
		if got, want := (kernel{flags: flags}).maxWrite(dir), min(pages*os.Getpagesize(), mib); got != int64(want) {
			t.Errorf("writes of %d bytes, want %d", got, want)
		}
	}
	check(0, 32)
	check(gofuse.CAP_MAX_PAGES, 256)
	require.NoError(t, os.WriteFile(dir+"/max_pages_limit", []byte("8\n"), 0o644))
	check(gofuse.CAP_MAX_PAGES, 8)
}

// TestKernelLeavesSetGIDToMount: without SETXATTR_EXT, too, setfacl by an owner outside the group clears the bit.
func TestKernelLeavesSetGIDToMount(t *testing.T) {
	r := newTestMount(t, onOldKernel)
	got := r.sh(`for g in 1000 1001 1002; do
		: > $g; chown 1000:$g $g; chmod 2755 $g
		setpriv --reuid 1000 --regid 1000 --groups 1001 setfacl -m u:5:r $g; stat -c %a $O/$g; done`)
	if want := "2755\n2755\n755\n"; got != want {
		t.Errorf("modes %q, want %q", got, want)
	}
}
