package fuse

import (
	"testing"
	"time"
)

// TestStalePathsAreWalkedAgain: a write to a directory that another mount had just replaced was lost, or landed in the
// old one. An overwrite there has only one ESTALE for both the path and the new version.
func TestStalePathsAreWalkedAgain(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.DirTimeout = time.Hour })
	got := r.sh(`
		mkdir a b c d e; mkdir c/sub; echo 0 >d/f; ls a b c/sub d e >/dev/null
		cd $O; rmdir a; mv b b.old; rm -r c; mv d d.old; mkdir a b c d c/sub; echo 0 >c/sub/f; echo 0 >d/f; cd $D
		echo 1 >a/f; echo 2 >b/f; echo 3 >c/sub/f; echo 4 >d/f
		cd e; mv $O/e $O/moved; echo 0 >f; echo 5 >f; mkdir sub; mv f sub
		cd $O; cat a/f b/f c/sub/f d/f moved/sub/f d.old/f; ls b.old`)
	if want := "1\n2\n3\n4\n5\n0\n"; got != want {
		t.Errorf("the other mount reads %q, want %q", got, want)
	}
}
