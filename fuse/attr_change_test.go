package fuse

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// hasAttr checks what stat(1) prints of a file on the other mount.
func (r *testMount) hasAttr(name, format, want string) {
	r.Helper()
	if got := strings.TrimSpace(r.sh(`stat -c '` + format + `' "$O/` + name + `"`)); got != want {
		r.Errorf("%s has %s = %s on the other mount, want %s", name, format, got, want)
	}
}

// TestChangeClearsSetID: every change of content by an unprivileged user clears the set-id bits, and root's does not.
func TestChangeClearsSetID(t *testing.T) {
	r := newChangeable(t, func(c *Config) { c.AllowOther = true })
	tool(t, "setpriv", "util-linux")
	r.ok(os.Chmod(filepath.Dir(r.dir), 0o755))
	for name, change := range map[string]string{
		"open":     ": >",
		"empty":    ": >",
		"punch":    "fallocate -p -o 0 -l 2",
		"allocate": "fallocate -l 65536",
		"truncate": "truncate -s 1",
		"append":   "echo x >>",
	} {
		r.sh(`f=` + name + `; touch $f; test $f = empty || echo content > $f; chmod 6777 $f; cp -p $f root-$f
			setpriv --reuid 65534 --regid 65534 --clear-groups sh -c "` + change + ` $f"; ` + change + ` root-$f`)
		r.hasAttr(name, "%a", "777")
		r.hasAttr("root-"+name, "%a", "6777")
	}
}
