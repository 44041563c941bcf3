package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/wait"
)

// A mount showed relatime whatever its options were, and recorded no reads.
func TestAtimeOptions(t *testing.T) {
	for option, opposite := range map[string]string{"relatime": "noatime", "noatime": "relatime"} {
		dir := mountWith(t, option)
		if code, out := eggsfuse(t, "memory", "mount.eggs", "host", dir, "-o", "remount,noexec,"+option); code != exitOK {
			t.Errorf("a remount that repeats %s: %q", option, out)
		}
		code, out := eggsfuse(t, "memory", "mount.eggs", "host", dir, "-o", "remount,"+opposite)
		if how, _ := mounted(dir); code == exitOK || !strings.Contains(out, "noatime") || !strings.Contains(how, option) {
			t.Errorf("a remount with %s: exit code %d, %q, mounted as %s", opposite, code, out, how)
		}
	}
	if how, _ := mounted(mountWith(t, "snapshot=0s")); !strings.Contains(how, "noatime") {
		t.Errorf("a past time is mounted as %s", how)
	}
	for list, want := range map[string]int{"diratime": 1, "relatime,snapshot=a": 1, "nodiratime,atime": 0, "snapshot=a": 0} {
		s, err := settingsOf(list)
		must(t, err)
		if got := s.atimeWarnings(); len(got) != want {
			t.Errorf("-o %s: warnings %q", list, got)
		}
	}
}

func TestAtimeOfFileAndSymlink(t *testing.T) {
	dir := mountWith(t, "defaults")
	file, link := filepath.Join(dir, "file"), filepath.Join(dir, "link")
	must(t, os.WriteFile(file, []byte("x"), 0o644))
	must(t, os.Symlink("file", link))
	for _, p := range []string{file, link} {
		must(t, unix.Lutimes(p, []unix.Timeval{{Sec: 1}, {Sec: 1}}))
	}
	_, err := os.ReadFile(link)
	must(t, err)
	for _, p := range []string{file, link} {
		wait.Until(t, "a new access time of "+p, func() bool {
			var st unix.Stat_t
			must(t, unix.Lstat(p, &st))
			return st.Atim.Sec > 1
		})
	}
}
