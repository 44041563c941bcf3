package fuse

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A process makes a file and runs another program meanwhile. The start of that program closes the descriptor while the
// kernel holds the process's /proc entry locked. A close that looks there would wait for itself, and everything else
// that looks at that process would wait with it.
func TestExecWhileWriting(t *testing.T) {
	r := newTestMount(t)
	f := r.create("f")
	r.write(f, "a")
	ended := make(chan error, 1)
	go func() {
		for range 3 {
			if err := keepOffMount(exec.Command("true")).Run(); err != nil {
				ended <- err
				return
			}
		}
		ended <- nil
	}()
	select {
	case err := <-ended:
		r.ok(err)
	case <-time.After(30 * time.Second):
		t.Fatal("the kernel waits for the mount, and the mount for the kernel")
	}
	r.absent("f")
	r.write(f, "b")
	r.ok(f.Close())
	r.reads("f", "ab")

	// Who replaces itself by another program ends its file by that.
	r.sh(`perl -e 'use POSIX; open(F, ">", "g"); syswrite(F, "x"); exec("true")'`)
	r.eventually("published at the end of the handle", func() bool {
		out, err := exec.Command("cat", r.other("g")).Output()
		return err == nil && string(out) == "x"
	})
}

// A file is there when close(2) returns, also that of a program that starts others all the time. Each of those has the
// file open for a moment, from its fork to the start of its program.
func TestThereAfterCloseWhileForking(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	var stop atomic.Bool
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for !stop.Load() {
				if err := keepOffMount(exec.Command("true")).Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	late, files := 0, 300
	for i := range files {
		name := fmt.Sprint("f", i)
		r.ok(os.WriteFile(r.path(name), []byte("x"), 0o644))
		if _, err := r.api.Lookup(t.Context(), r.root, name); err != nil {
			late++
		}
	}
	stop.Store(true)
	wg.Wait()
	if late > 0 {
		t.Errorf("%d of %d files were not there when close returned", late, files)
	}
}

// A child inherits an open file, as every child does, and ends. The kernel tells the mount of a close each time. What
// the parent is still writing must not be published by that, nor in two parts. Guard: writeOnce.onClose publishes
// nothing while another process holds the file, which procfs.Inspector finds in /proc.
func TestChildEndsWhileParentWrites(t *testing.T) {
	r := newTestMount(t)
	for name, child := range map[string]string{
		"forked":         "(exit 0)",
		"executed":       "/bin/true",
		"grandchild":     "(/bin/true; (exit 0); exit 0)",
		"closed-by-hand": "(exec 3>&-; /bin/true)",
	} {
		r.sh(`exec 3> ` + name + `; echo half >&3
			` + child + `; [ ! -e $O/` + name + ` ]
			echo rest >&3; ` + child + `; [ ! -e $O/` + name + ` ]
			exec 3>&-`)
		r.reads(name, "half\nrest\n")
		if n := len(r.versions(name)); n != 0 {
			t.Errorf("%s: %d versions came before the last", name, n)
		}
	}
}
