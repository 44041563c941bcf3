//go:build programs

package fuse

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/needs"
)

const fortranRerun = `echo "open(1, file='f'); write(1, *) 'second run'; close(1); end" > $TMP/p.f90
gfortran -o $TMP/p $TMP/p.f90; $TMP/p || :`

// TestProgramsOverwrite: a program replaces a write-once file whole, or leaves it as it was. The guide lists which.
func TestProgramsOverwrite(t *testing.T) {
	const server = "/usr/lib/openssh/sftp-server"
	needs.Programs(t, "scp", "sftp", server, "rsync", "gfortran")
	for name, c := range map[string]struct {
		script   string
		replaces bool
	}{
		"sftp get":   {"echo get $TMP/new f | sftp -b - -D " + server, true},
		"sftp put":   {"echo put $TMP/new $PWD/f | sftp -b - -D " + server, true},
		"dd":         {"dd if=$TMP/new of=f bs=64k", true},
		"ftruncate":  {`exec 3<>f; python3 -c 'import os; os.ftruncate(3, 0)'; cat $TMP/new >&3`, true},
		"scp from":   {"! scp -D " + server + " localhost:$TMP/new f", false},
		"scp to":     {"! scp -D " + server + " $TMP/new localhost:$PWD/f", false},
		"scp -O":     {`! printf 'C0644 3 f\nnew\0' | scp -t f`, false},
		"rsync":      {"! rsync --inplace $TMP/new f", false},
		"dd notrunc": {"! dd if=$TMP/new of=f conv=notrunc", false},
		"gfortran":   {fortranRerun, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("TMP", t.TempDir())
			overwriteBesideReaders(newTestMount(t), c.script, c.replaces)
		})
	}
}

// overwriteBesideReaders runs a script that copies $TMP/new over f, while other programs read f on both mounts.
func overwriteBesideReaders(r *testMount, script string, replaces bool) {
	before, after := fstest.Pattern(1<<20, 1), fstest.Pattern(24<<20, 2)
	r.ok(os.WriteFile(r.path("f"), before, 0o666))
	r.ok(os.Chmod(r.path("f"), 0o666))
	r.ok(os.WriteFile(filepath.Join(os.Getenv("TMP"), "new"), after, 0o644))
	if !replaces {
		after = before
	}
	opened := func(answer string) string { // the close may come between stat(2) and open(2)
		_, rest, _ := strings.Cut(answer, ",")
		return rest
	}
	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done.Store(true)
	for _, path := range []string{r.path("f"), r.other("f")} {
		reader := startStranger(r)
		reader.ask(path)
		wg.Go(func() {
			for last := false; !last; {
				last = done.Load()
				got := reader.ask(path)
				if opened(got) != opened(wholeAnswer(after)) && (last || got != wholeAnswer(before)) {
					r.Errorf("%s: %s; want %s", path, got, wholeAnswer(after))
					return
				}
			}
		})
	}
	r.sh(script)
}
