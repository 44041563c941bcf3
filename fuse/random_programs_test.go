package fuse

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	programsPerMount = 3
	programCalls     = 120
)

// TestRandomPrograms has several processes on each of two mounts take turns with the calls of their jobs
// (random_jobs_test.go). It knows none of the mount's inner rules, and judges only by what the programs were told
// (random_checks_test.go):
//
//  1. Right after a close or an fsync has succeeded, its content is a version, current or old.
//  2. A reader of a write-once file gets one writer's whole content, as of one of its closes, syncs, unlocks or links,
//     or its exit.
//  3. In a file that nobody truncates, each acknowledged line is whole, and is there once.
//  4. No acknowledged update under a lock is lost.
//  5. A call fails only where a local disk would, or where the manual says so.
//
// Each run has only some kinds of job and of event, so that the exceptions of one rarely hide the faults of another.
func TestRandomPrograms(t *testing.T) {
	needs.Root(t)
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t, func(c *Config) { c.FileMemory = spool.MinMemory })
	var programs []*program
	for i := range 2 * programsPerMount {
		programs = append(programs, &program{number: i, mount: i / programsPerMount})
	}
	defer func() {
		for _, p := range programs {
			if p.process != nil {
				p.process.end(true)
			}
		}
	}()
	for first := range seed.Runs(t, 1) {
		for i := range uint64(seed.Effort(30, 60)) {
			run := newProgramRun(r, programs, first, i)
			if failure := run.run(); failure != "" {
				t.Fatalf("EGGS_SEED=%d, run %d:\n%s%s", first, i, run.history.String(), failure)
			}
		}
	}
}

// programRun is the life of one folder, which programs move between its parents.
type programRun struct {
	*testMount
	*rand.Rand
	programs []*program
	history  strings.Builder
	calls    int

	top        string
	parent     int // of the folder
	hasMoved   bool
	folder     eggs.InodeID
	changeable bool

	jobs   []func(*program)
	events map[event]bool
	ledger
}

// event is something that happens in some runs only.
type event int

const (
	syncsAtEnd event = iota
	syncsMidway
	linksMidway
	unlocksMidway
	exits
	kills
	largeUpdates
	eventKinds
)

// wrongResult ends a run.
type wrongResult string

func newProgramRun(m *testMount, programs []*program, seed, number uint64) *programRun {
	r := &programRun{
		testMount: m, Rand: rand.New(rand.NewPCG(seed, number)), programs: programs,
		top: fmt.Sprint(seed, ".", number), events: map[event]bool{}, ledger: newLedger(),
	}
	r.changeable = r.IntN(3) == 0
	for e := range eventKinds {
		r.events[e] = r.IntN(3) == 0
	}
	for len(r.jobs) == 0 {
		r.jobs = slices.DeleteFunc(slices.Clone(allJobs), func(func(*program)) bool { return r.IntN(3) > 0 })
	}
	switch r.IntN(4) {
	case 0: // nothing but saves that sync, which is what most programs do
		r.jobs = []func(*program){(*program).save}
		r.events = map[event]bool{syncsAtEnd: true, syncsMidway: r.events[syncsMidway], kills: r.events[kills]}
	case 1, 2:
		r.jobs = append(r.jobs, (*program).save, (*program).save)
	}
	top := memcluster.Mkdir(m, m.api, m.root, r.top)
	m.ok(m.api.SetPolicy(m.Context(), top, &wire.Policies{Files: &wire.FilesPolicy{Changeable: r.changeable}}, 0))
	r.folder = memcluster.Mkdir(m, m.api, memcluster.Mkdir(m, m.api, top, "0"), "folder")
	memcluster.Mkdir(m, m.api, top, "1")
	memcluster.Mkdir(m, m.api, top, "2")
	fmt.Fprintf(&r.history, "changeable: %v\n", r.changeable)
	return r
}

// path returns that of a name in the folder.
func (r *programRun) path(mount int, name string) string {
	return filepath.Join([]string{r.dir, r.otherDir}[mount], r.top, fmt.Sprint(r.parent), "folder", name)
}

func (r *programRun) fail(format string, args ...any) {
	panic(wrongResult(fmt.Sprintf(format, args...)))
}

// happens reports whether an event of this run happens now.
func (r *programRun) happens(e event, oneIn int) bool { return r.events[e] && r.IntN(oneIn) == 0 }

// run returns the first wrong result, or "".
func (r *programRun) run() (failure wrongResult) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case wrongResult:
			failure = p
		default:
			panic(p)
		}
	}()
	var turns []func() (struct{}, bool)
	for _, p := range r.programs {
		p.programRun = r
		next, _ := iter.Pull(p.work)
		turns = append(turns, next)
	}
	r.programs[0].createFiles()
	for len(turns) > 0 {
		i := r.IntN(len(turns))
		if _, goesOn := turns[i](); !goesOn {
			turns = slices.Delete(turns, i, i+1)
		}
	}
	r.checkEnd()
	return ""
}

// program is a series of processes on one mount.
type program struct {
	*programRun
	number, mount int
	process       *remoteProcess // nil: it has ended
	yield         func(struct{}) bool
	isUpdating    bool // its end would lose the counter on a local disk too
}

var errEnded = errors.New("the process has ended")

// work does jobs until the run has had its calls.
func (p *program) work(yield func(struct{}) bool) {
	p.yield = yield
	defer func() { p.yield = nil }()
	for p.calls < programCalls {
		p.do(p.jobs[p.IntN(len(p.jobs))])
	}
}

func (p *program) do(job func(*program)) {
	defer func() {
		if reason := recover(); reason != nil && reason != errEnded {
			panic(reason)
		}
	}()
	job(p)
}

// pause lets other programs go on. The process may end meanwhile.
func (p *program) pause() {
	if p.yield == nil {
		return
	}
	p.yield(struct{}{})
	isKilled := p.happens(kills, 40)
	if p.process == nil || p.isUpdating || !isKilled && !p.happens(exits, 40) {
		return
	}
	fmt.Fprintf(&p.history, "mount %d, program %d: ends, killed: %v\n", p.mount, p.number, isKilled)
	p.process.end(isKilled)
	p.process = nil
	p.noteEnd(isKilled)
	panic(errEnded)
}

// call makes a system call now. about describes its arguments.
func (p *program) call(c systemCall, about string) callResult {
	if p.process == nil {
		p.process = startRemoteProcess(p.testMount)
	}
	hang := time.AfterFunc(time.Minute, func() { _ = p.process.cmd.Process.Signal(os.Kill) })
	defer hang.Stop()
	p.calls++
	result, err := p.process.call(c)
	fmt.Fprintf(&p.history, "mount %d, program %d: %s %s: %s\n", p.mount, p.number, c.Name, about, describe(result))
	if err != nil {
		p.fail("the call has not returned: %v", err)
	}
	return result
}

func describe(r callResult) string {
	switch {
	case r.Errno != 0:
		return r.Errno.Error()
	case r.Ino != 0:
		return fmt.Sprint("inode ", r.Ino)
	case len(r.Data) > 0:
		return abridge(r.Data)
	}
	return "ok"
}
