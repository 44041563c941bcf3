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
