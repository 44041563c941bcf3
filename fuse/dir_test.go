package fuse

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// To make a file costs one lookup of its name and its publishing, and no request for attributes of its own. The
// directory's times show each change.
func TestRequestsOfACreate(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.DirTimeout = time.Hour }) // or the count depends on the time taken
	needs.Programs(t, "setfattr")
	var lookups, closes, others atomic.Int64
	r.hook.Set(func(c memcluster.Call) error {
		switch c.Op {
		case "Lookup":
			lookups.Add(1)
		case "Close":
			closes.Add(1)
		case "Stat", "Create", "Closed", "Write", "Policies":
		default:
			others.Add(1)
		}
		return nil
	})
	r.ok(os.Mkdir(r.path("d"), 0o755))
	others.Store(0)
	const n = 50
	last := time.Time{}
	for i := range n {
		name := r.path(fmt.Sprint("d/f", i))
		f, err := os.Create(name)
		r.ok(err)
		r.ok(syscall.Setxattr(name, "user.k", []byte("v"), 0))
		r.ok(f.Close())
		fi, err := os.Stat(r.path("d"))
		r.ok(err)
		if !fi.ModTime().After(last) {
			t.Fatalf("after %d files the directory's time is %v, was %v", i+1, fi.ModTime(), last)
		}
		last = fi.ModTime()
	}
	// The name at the open, and again for setxattr's own path; / and d at the start.
	if l := lookups.Load(); l > 2*n+4 {
		t.Errorf("%d lookups for %d files", l, n)
	}
	if closes.Load() != n || others.Load() != 0 {
		t.Errorf("%d closes and %d other requests for %d files", closes.Load(), others.Load(), n)
	}
	out, err := exec.Command("getfattr", "-n", "user.k", "--only-values", r.otherDir+"/d/f7").Output()
	if err != nil || string(out) != "v" {
		t.Fatalf("the other mount sees the attribute as %q: %v", out, err)
	}
}

// What a mount changes of a directory itself is seen at once, whatever is cached.
func TestChangesOfDirectoriesAreSeen(t *testing.T) {
	r := newTestMount(t)
	needs.Programs(t, "setfattr")
	r.sh(`mkdir d; stat d >/dev/null
		chmod 700 d; [ "$(stat -c %a d)" = 700 ]
		touch -d @1000 d; [ "$(stat -c %Y d)" = 1000 ]
		for make in "touch d/f" "mkdir d/s" "ln -s x d/l" "mv d/f d/g" "rm d/g" "rmdir d/s"; do
			touch -d @1000 d; $make; [ "$(stat -c %Y d)" -gt 1000 ] || { echo "$make"; exit 1; }
		done
		setfattr -n user.k -v v d; [ "$(getfattr -n user.k --only-values d)" = v ]`)
	if err := os.Remove(r.path("absent")); !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
}
