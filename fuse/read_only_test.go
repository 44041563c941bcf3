package fuse

import (
	"strings"
	"testing"
)

// The first EROFS in each write-once directory is explained in the log, whichever call gets it.
func TestFirstEROFSIsLogged(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.RootPath = "/home" })
	for dir, change := range map[string]string{
		"append": "echo 2 >> f", "write": "echo 2 | dd of=f conv=notrunc", "truncate": "truncate -s 1 f",
		"a b": "fallocate -l 100 f",
	} {
		r.sh("mkdir '" + dir + "'; echo 1 > $O/'" + dir + "'/f")
		for range 2 {
			if out, _ := r.try("cd '" + dir + "'; " + change); !strings.Contains(out, "Read-only file system") {
				t.Fatalf("%s: %q", change, out)
			}
		}
		want := "path=" + r.path(dir) + `/f fix="eggs policy set /home/` + dir + ` files=changeable"`
		if dir == "a b" {
			want = `path="` + r.path(dir) + `/f" fix="eggs policy set '/home/a b' files=changeable"`
		}
		if n := strings.Count(r.log.String(), want); n != 1 {
			t.Errorf("%s: the log has %d lines with %s", change, n, want)
		}
	}
}

// A file with hard links has its own policy, so the remedy names the file. It used to name the directory, whose policy
// has no effect on such a file.
func TestEROFSOfLinkNamesTheFile(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.RootPath = "/home" })
	for name, change := range map[string]string{
		"a": "echo 2 >> a", "b": "echo 2 | dd of=b conv=notrunc", "c": "truncate -s 1 c", "d": "fallocate -l 100 d",
	} {
		r.sh("echo 1 > " + name + ".first; ln " + name + ".first " + name)
		for range 2 {
			if out, _ := r.try(change); !strings.Contains(out, "Read-only file system") {
				t.Fatalf("%s: %q", change, out)
			}
		}
		want := "path=" + r.path(name) + ` fix="eggs policy set /home/` + name + ` files=changeable"`
		if n := strings.Count(r.log.String(), want); n != 1 {
			t.Errorf("%s: the log has %d lines with %s", change, n, want)
		}
	}
}
