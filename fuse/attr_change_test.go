package fuse

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/internal/testing/needs"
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
	needs.Programs(t, "setpriv")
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

// TestAttrDuringChange: other mounts see a change of attributes at once, though the file has unpublished content.
// The next version keeps it, and does not undo a later change by another mount. The new owner of a truncated file
// does not get its old content.
func TestAttrDuringChange(t *testing.T) {
	for _, r := range []*testMount{newTestMount(t), newChangeable(t)} {
		r.sh(`echo old > f; setfattr -n user.old -v 1 f`)
		f := r.open("f", os.O_WRONLY)
		r.ok(f.Truncate(0))
		r.write(f, "new")
		r.sh(`chmod 600 f; chown 5:7 f; touch -h -d @1000 f
			setfattr -x user.old f; setfattr -n user.a -v 2 f; setfattr -n user.b -v 3 f`)
		r.reads("f", "old\n")
		r.hasAttr("f", "%a %u:%g %X %Y", "600 0:0 1000 1000")
		r.sh(`cd "$O"; test "$(getfattr -d f | grep user | xargs)" = 'user.a=2 user.b=3'
			chmod 640 f; setfattr -x user.b f`)
		r.ok(f.Close())
		r.reads("f", "new")
		r.hasAttr("f", "%a %u:%g %X %Y", "640 5:7 1000 1000")
		r.sh(`test "$(getfattr -d "$O/f" | grep user | xargs)" = user.a=2`)
	}
}

// TestAttrOfNewContent: set-id bits, new rights and the writer's modification time are published with the content, as
// "cp -p" sets them. The old content must not become privileged or public, or pass for up to date.
func TestAttrOfNewContent(t *testing.T) {
	r := newChangeable(t)
	r.sh(`echo old > f; touch -d @1000 f`)
	f := r.open("f", os.O_WRONLY|os.O_TRUNC)
	r.write(f, "new")
	r.ok(f.Chmod(0o750 | os.ModeSetuid))
	r.ok(os.Chtimes(r.path("f"), time.Time{}, time.Unix(2000, 0)))
	r.hasAttr("f", "%a %Y", "640 1000")
	r.ok(f.Close())
	r.hasAttr("f", "%a %Y", "4750 2000")
}

// TestAttrOfReplacedFile: in a write-once directory the close of a replacement does not undo what another mount has
// changed of the old file's attributes, even while the new one is sent.
func TestAttrOfReplacedFile(t *testing.T) {
	r := newTestMount(t)
	r.sh(`echo old > f; setfattr -n user.old -v 1 f`)
	f := r.create("f")
	defer f.Close()
	r.write(f, "new")
	r.sh(`cd "$O"; chmod 600 f; setfattr -x user.old f; setfattr -n user.new -v 2 f`)
	r.before("Close", func() error { return os.Chown(r.other("f"), 5, 7) })
	r.ok(f.Close())
	r.reads("f", "new")
	r.hasAttr("f", "%a %u:%g", "600 5:7")
	r.sh(`test "$(getfattr -d "$O/f" | grep user | xargs)" = user.new=2`)
}

// TestLateChmodYieldsToNewerOne: a chmod(2) that arrived during a publish is applied just afterwards. It must not undo
// one that the new version has got in between.
func TestLateChmodYieldsToNewerOne(t *testing.T) {
	r := newTestMount(t)
	r.sh(`echo old > f`)
	f := r.create("f")
	defer f.Close()
	r.write(f, "new")
	chmod := func(mode uint32) error {
		e, err := r.api.Lookup(r.Context(), r.root, "f")
		if err == nil {
			_, err = r.api.SetAttr(r.Context(), e.Target, client.SetAttr{Mode: &mode})
		}
		return err
	}
	r.before("Close", func() error {
		defer r.before("Stat", func() error { return chmod(0o600) })
		return chmod(0o666)
	})
	r.ok(f.Close())
	r.hasAttr("f", "%a", "600")
}
