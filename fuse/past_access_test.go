package fuse

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// pastScript defines "as UID COMMAND". The users 1 and 2 are in the group 9.
const pastScript = `as() { setpriv --reuid=$1 --regid=$1 --groups=9 bash -ec "$2"; }; `

// TestPastPermissions: a past time gives a file only to users who could read it then and, if it exists, can now. It
// used to combine the entries of then with the modes of now.
//
// In each case user 1 prepares a directory, and changes it after the time. User 2 then reads the file f.
func TestPastPermissions(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	needs.Root(t)
	needs.Programs(t, "setpriv", "setfacl")
	const save, secret = "echo old > f; ", "mkdir -m 700 d; echo old > d/f; "
	const project = "mkdir -m 750 d; chgrp 9 d; mkdir d/e; echo old > d/e/f; "
	cases := []struct {
		says, before, after string
		then, now           string // f's directory, relative to the case's
		allowed             bool
	}{
		{"nothing has changed", save, "", "", "", true},
		{"it was deleted", save, "rm f", "", "", true},
		{"it was overwritten", save, "echo new > f", "", "", true},
		{"it was replaced by a rename", save, "echo new > g; mv g f", "", "", true},
		{"it was rotated", save, "mv f f.1; mv f.1 f.2; echo new > f", "", "", true},
		{"an editor saved it", save, "mv f f~; echo new > f; rm f~", "", "", true},
		{"it was linked", save, "ln f g; rm f", "", "", true},
		{"a link was removed", save + "ln f g", "rm f", "", "", true},
		{"it lost rights that are not needed", save + "chmod 666 f", "chmod 444 f; touch f; chmod 711 .", "", "", true},
		{"its ACL lost rights", save + "setfacl -m u:2:rw f; setfacl -m u:3:rwx .", "chmod g-w f .", "", "", true},
		{"its directory was renamed", "mkdir d; echo old > d/f", "mv d e", "d", "e", true},
		{"its directory was removed", "mkdir d; echo old > d/f", "rm -r d", "d", "-", true},
		{"the group may read it", save + "chgrp 9 f; chmod 640 f", "echo new > f", "", "", true},
		{"an ACL lets the user read it", save + "chmod 600 f; setfacl -m u:2:r f", "echo new > f", "", "", true},
		{"a member was added", project, "setfacl -m u:3:rx d; rm d/e/f", "d/e", "d/e", true},
		{"a member was removed", project + "setfacl -m u:3:rx d", "setfacl -x u:3 d", "d/e", "d/e", true},
		{"members came and went", project, "for u in 3 4 5; do setfacl -Rm u:$u:rX d; done; setfacl -Rx u:4 d; rm -r d", "d/e", "-", true},
		{"the user left and came back", secret + "setfacl -m u:2:rx d", "setfacl -x u:2 d; setfacl -m u:2:rx d", "d", "d", true},

		{"the user was removed", secret + "setfacl -m u:2:rx d", "setfacl -x u:2 d", "d", "-", false},
		{"the user was added before others", secret, "for u in 2 3 4; do setfacl -m u:$u:rx d; done", "d", "d", false},
		{"the user was away then", secret + "setfacl -m u:2:rx d; setfacl -x u:2 d", "setfacl -m u:2:rx d", "d", "d", false},
		{"it was private for a while", project + "chmod 700 d", "chmod 750 d", "d/e", "d/e", false},
		{"it got members and left a private one", "mkdir -m 700 p; mkdir p/d; echo old > p/d/f", "setfacl -m u:3:rx p/d; mv p/d d; setfacl -m u:4:rx d", "p/d", "d", false},
		{"its directory was opened", secret, "rm d/f; chmod 755 d", "d", "d", false},
		{"its directory got an ACL", secret, "rm d/f; setfacl -m u:2:rx d", "d", "d", false},
		{"its directory got the group", secret + "chmod 750 d", "rm d/f; chgrp 9 d", "d", "d", false},
		{"a directory above was opened", "mkdir -m 700 p; mkdir p/d; echo old > p/d/f", "rm p/d/f; chmod 755 p", "p/d", "p/d", false},
		{"its directory left a private one", "mkdir -m 700 p; mkdir p/d; echo old > p/d/f", "rm p/d/f; mv p/d d", "p/d", "d", false},
		{"it got public content", save + "chmod 600 f", "exec 3> f; chmod 644 f; echo new >&3", "", "", false},
		{"an empty mask ended its denial", save + "setfacl -m u:2:- f", "chmod g= f; rm f", "", "", false},
		{"it was made public", save + "chmod 600 f", "chmod 644 f; echo new > f", "", "", false},
		{"it was made private", save, "chmod 600 f", "", "", false},
		{"its next version was made private", save, "echo new > f; chmod 600 f", "", "", false},
		{"its next version lost the ACL", save + "chmod 600 f; setfacl -m u:2:r f", "echo new > f; setfacl -b f", "", "", false},
		{"an editor's next version was made private", save, "mv f f~; echo new > f; rm f~; chmod 600 f", "", "", false},
		{"it was renamed, saved and made private", save, "mv f g; echo new > g; chmod 600 g", "", "", false},
		{"its other link was made private", save + "ln f g", "rm f; chmod 600 g", "", "", false},
		{"it was linked, saved and made private", save, "ln f g; rm f; echo new > g; chmod 600 g", "", "", false},
		{"its only link is in a private directory", save + "mkdir -m 700 p", "ln f p; rm f", "", "", false},
		{"it moved to a private directory", save + "mkdir -m 700 p", "mv f p", "", "", false},
		{"its directory was made private", "mkdir d; echo old > d/f", "rm d/f; chmod 700 d", "d", "-", false},
	}
	for name, change := range map[string]func(*testing.T, ...func(*Config)) *testMount{
		"write-once": newTestMount, "changeable": newChangeable,
	} {
		t.Run(name, func(t *testing.T) {
			r := change(t)
			openToAll(t, r.dir, r.otherDir)
			r.sh("chmod 1777 .")
			dirOf := func(says string) string { return strings.NewReplacer(" ", "-", "'", "").Replace(says) }
			for _, c := range cases {
				r.sh(pastScript + "as 1 'mkdir " + dirOf(c.says) + "; cd " + dirOf(c.says) + "; " + c.before + "'")
			}
			at := timestamp()
			for _, c := range cases {
				r.sh(pastScript + "as 1 'cd " + dirOf(c.says) + "; " + c.after + "'")
			}
			then, err := time.Parse(time.RFC3339Nano, at)
			r.ok(err)
			_, mounted := r.mount(func(c *Config) { c.At = eggs.TimeOf(then) })
			openToAll(t, mounted)
			for _, c := range cases {
				dir := dirOf(c.says)
				paths := []string{
					filepath.Join(r.otherDir, ".snapshot", at, dir, c.then, "f"), filepath.Join(mounted, dir, c.then, "f"),
				}
				if c.now != "-" {
					paths = append(paths, filepath.Join(r.otherDir, dir, c.now, ".snapshot", at, "f"))
				}
				for _, path := range paths { // root and the owner fill the kernel's caches first
					got, _ := r.try(pastScript + "for user in 0 1 2; do as $user 'cat " + path + "'; done")
					denied := strings.HasPrefix(got, "old\nold\ncat: ") && strings.HasSuffix(got, "Permission denied\n")
					if c.allowed && got != "old\nold\nold\n" || !c.allowed && !denied {
						t.Errorf("%s: root, the owner and user 2 read %q from %s", c.says, got, path)
					}
				}
			}
		})
	}
}

// openToAll lets all users reach the temporary directories of a test.
func openToAll(t *testing.T, dirs ...string) {
	for _, dir := range dirs {
		require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755))
	}
}

// TestPastNames: the names and symlinks that a private directory had stay hidden when it is opened, except for a user's
// own files.
func TestPastNames(t *testing.T) {
	needs.Root(t)
	needs.Programs(t, "setpriv", "getfattr", "setfacl")
	r := newTestMount(t)
	openToAll(t, r.dir)
	r.sh("mkdir -m 700 d; chown 1 d; ln -s secret d/l; echo mine > d/f; chown 2 d/f; touch x; setfattr -n user.a -v b x; chmod 600 x")
	past := "d/.snapshot/" + timestamp()
	r.sh("rm d/l d/f; chmod 755 d x")
	if got := r.sh(pastScript + "as 1 'ls " + past + "; readlink " + past + "/l'; as 2 'cat " + past + "/f'"); got != "f\nl\nsecret\nmine\n" {
		t.Errorf("the owners see %q", got)
	}
	if got := r.sh(pastScript + "setfacl -m u:3:rx .; sleep 1.1; as 2 'ls " + strings.TrimPrefix(past, "d/") + "'"); got != "d\nx\n" {
		t.Errorf("after a member was added, another one lists %q", got)
	}
	for _, command := range []string{
		"ls " + past, "readlink -v " + past + "/l", "stat " + past + "/l", "stat " + past + "/absent",
		"getfattr -n user.a " + strings.TrimPrefix(past, "d/") + "/x",
	} {
		if got, _ := r.try(pastScript + "as 2 '" + command + "'"); !strings.Contains(got, "Permission denied") {
			t.Errorf("%s: %q", command, got)
		}
	}
}
