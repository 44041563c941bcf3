package mounts

import (
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	rounds   = 8            // of one run
	otherDir = "/elsewhere" // for temporary files that the coordinator has to rename
	// otherChangeableDir is for the links of changeable files, which follow the directory of their oldest name.
	otherChangeableDir = "/changeable-elsewhere"
	// maxWait is how long a call may take while its mount reaches a leader that stays: until a silent client is
	// overdue, and one more attempt of the coordinator.
	maxWait = 45 * time.Second
)

// workload is a set of programs that share files, and what they may rely on.
type workload interface {
	begin()       // prepares a round
	run(*process) // is one of the round's processes
	check()       // judges the cluster after a round
}

var workloads = map[string]func(*scenario) workload{
	"exclusive":    func(s *scenario) workload { return &exclusiveNames{scenario: s} },
	"locks":        func(s *scenario) workload { return &lockedRecords{scenario: s} },
	"linked-locks": func(s *scenario) workload { return &lockedRecords{scenario: s, linked: true} },
	"links":        func(s *scenario) workload { return &linkedFile{scenario: s} },
	"rmdir":        func(s *scenario) workload { return &busyDirectory{scenario: s} },
	"paths":        func(s *scenario) workload { return &movedDirectory{scenario: s} },
	"writers":      func(s *scenario) workload { return &rivalWriters{scenario: s} },
	"readers":      func(s *scenario) workload { return &readers{scenario: s} },
	"ranks":        func(s *scenario) workload { return &ranks{scenario: s} },
}

func workloadNames() []string { return slices.Sorted(maps.Keys(workloads)) }

// mixed runs all workloads at once, in the same directories. So one's locks, delegations and write-behind meet
// another's files.
type mixed []workload

func newMixed(s *scenario) workload {
	var all mixed
	for _, name := range workloadNames() {
		all = append(all, workloads[name](s))
	}
	return all
}

func (all mixed) begin() {
	for _, w := range all {
		w.begin()
	}
}

func (all mixed) run(p *process) {
	for _, w := range all {
		p.s.spawn(oneOf(p.rng, p.s.machines...), w.run)
	}
}

func (all mixed) check() {
	for _, w := range all {
		w.check()
	}
}

// TestSharing runs concurrent programs on several mounts under faults, and checks what each may rely on.
func TestSharing(t *testing.T) {
	needs.Time(t)
	all := maps.Clone(workloads)
	all["mixed"] = newMixed
	found := map[string][]uint64{"writers": {562725, 700115}}
	for _, name := range append(workloadNames(), "mixed") {
		t.Run(name, func(t *testing.T) {
			for s := range seed.Runs(t, 1, found[name]...) {
				if history, err := runScenario(t, s, inMemory, all[name]); err != nil {
					t.Errorf("%s\n%v\nto repeat: make sim SUITE=mounts SEED=%d", history, err, s)
				}
			}
		})
	}
}

// scenario is one run of a workload: rounds of a few concurrent processes, most with a fault.
type scenario struct {
	t        *testing.T
	net      *memnet.Network
	cluster  cluster
	rounds   int
	faults   []*fault
	maxWait  time.Duration
	streams  bool           // every second mount keeps no file in memory
	observer *client.Client // has no cache, and no faults
	history  *log.Logger
	begun    time.Time
	top      string // of this round: writeOnceDir or changeableDir
	stopping sync.WaitGroup
	dead     []client.ClientID // of the mounts that were killed

	// mu lets one process run at a time, so that workloads need no locks of their own. Nobody waits while holding it.
	mu        sync.Mutex
	rng       *rand.Rand
	machines  []*machine
	processes []*process
	serial    int
	fault     *fault // of this round
	faulting  bool   // it is not over
	frozen    bool
	err       error // the first violation
}

// runScenario returns the first violation, and the calls that led to it.
func runScenario(
	t *testing.T, seed uint64, start startCluster, newWorkload func(*scenario) workload,
) (history string, err error) {
	var text strings.Builder
	bubble.Run(t, func(t *testing.T) {
		s := newScenario(t, seed, start, &text)
		s.streams = seed%4 != 0
		defer func() { err = s.end() }()
		useBlocks(t, s.observer, seed)
		useLimits(t, s.observer, seed)
		for range 2 + s.rng.IntN(2) {
			s.machines = append(s.machines, s.boot(s.rng.IntN(2) == 0))
		}
		w := newWorkload(s)
		for i := 0; i < s.rounds && s.passing(); i++ {
			s.round(w)
		}
		if s.passing() {
			s.checkEnd()
		}
	}, "raft.(*deferError).Error") // it never answers a proposal that it gets during its shutdown
	return text.String(), err
}

func newScenario(t *testing.T, seed uint64, start startCluster, history io.Writer) *scenario {
	s := &scenario{
		t: t, rng: rand.New(rand.NewPCG(seed, 0)), history: log.New(history, "", 0),
		begun: time.Now(), rounds: rounds, faults: faults, maxWait: maxWait,
	}
	start(s, seed)
	s.observer = s.cluster.connect(client.Config{})
	s.makeDir(writeOnceDir)
	s.makeDir(otherDir)
	policy := &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}
	s.observed(s.observer.SetPolicy(t.Context(), s.makeDir(changeableDir), policy, 0))
	s.observed(s.observer.SetPolicy(t.Context(), s.makeDir(otherChangeableDir), policy, 0))
	return s
}

// otherDirLike returns another directory with the same policy.
func otherDirLike(dir string) string {
	if isChangeable(dir) {
		return otherChangeableDir
	}
	return otherDir
}

// end kills all mounts, and returns the first violation.
func (s *scenario) end() error {
	s.mu.Lock()
	err := s.err
	s.cluster.end()
	s.history.SetOutput(io.Discard)
	for _, m := range s.machines {
		s.kill(m)
	}
	s.mu.Unlock()
	s.stopping.Wait()
	return err
}

// boot starts a mount with the default options of eggsfuse.
func (s *scenario) boot(writeBehind bool) *machine {
	n := s.next()
	m := &machine{
		host: fmt.Sprintf("10.0.%d.%d", n/256, n%256), writeBehind: writeBehind, renames: newRWSem(),
		dentries: map[dentry]*cachedName{}, inodes: map[eggs.InodeID]*inode{},
	}
	logger := slog.New(slog.NewTextHandler(mountLog{s, m.host}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	m.client = s.cluster.connect(client.Config{
		Network: s.net.Host(m.host), Lease: true, WriteBehind: writeBehind, Timeout: client.NoTimeout, Logger: logger,
	})
	streams := s.streams && n%2 == 0
	m.fs = vfs.New(vfs.Config{
		Backend: m.client, Kernel: m, Processes: procDir{&m.proc, &m.mu},
		Logger: logger, Root: eggs.Root,
		Limits:     spoolLimits(s.t, streams),
		DirTimeout: time.Second,
	})
	s.logf("%s: mount, write-behind %t, streams %t", m.host, writeBehind, streams)
	return m
}

// mountLog adds a mount's log to the history.
type mountLog struct {
	s    *scenario
	host string
}

func (l mountLog) Write(p []byte) (int, error) {
	_, line, _ := strings.Cut(string(p), " ") // without its time
	l.s.logf("%s: %s", l.host, line)
	return len(p), nil
}

func (s *scenario) logf(format string, args ...any) {
	s.history.Printf("%9.4f %s", time.Since(s.begun).Seconds(), fmt.Sprintf(format, args...))
}

func (s *scenario) next() int {
	s.serial++
	return s.serial
}

const tokenSize = len("<0000>")

// token returns bytes that nobody else writes. All have one length.
func (s *scenario) token() string { return fmt.Sprintf("<%04d>", s.next()) }

// newName returns a path in a directory that nobody has used.
func (s *scenario) newName(dir, prefix string) string {
	return path.Join(dir, fmt.Sprint(prefix, s.next()))
}

func (s *scenario) chance(oneIn int) bool { return s.rng.IntN(oneIn) == 0 }

func oneOf[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

// require records a violation of a property, which ends the run. mu is held, or no process is running.
func (s *scenario) require(ok bool, property, format string, args ...any) {
	if !ok && s.err == nil {
		s.err = fmt.Errorf("%s: %s", property, fmt.Sprintf(format, args...))
		s.logf("VIOLATION: %v", s.err)
	}
}

func (s *scenario) passing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err == nil
}

// spawn starts a process. mu is held. The process closes what it has left open.
func (s *scenario) spawn(m *machine, run func(*process)) {
	p := &process{machine: m, s: s, pid: uint32(10 * s.next()), rng: rand.New(rand.NewPCG(s.rng.Uint64(), 0))}
	s.processes = append(s.processes, p)
	go func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		run(p)
		for d := p.anyDescriptor(); d != nil; d = p.anyDescriptor() {
			p.ok(p.close(d))
		}
		s.processes = slices.DeleteFunc(s.processes, func(x *process) bool { return x == p })
	}()
}

// round runs a workload's processes and a fault to their end, and checks the result.
func (s *scenario) round(w workload) {
	s.logf("a new round")
	victim := s.chooseFault()
	s.top = oneOf(s.rng, writeOnceDir, changeableDir)
	w.begin()
	s.mu.Lock()
	s.startFault(victim)
	for range 3 + s.rng.IntN(4) {
		s.spawn(oneOf(s.rng, s.machines...), func(p *process) {
			p.pause()
			w.run(p)
		})
	}
	s.supervise()
	s.mu.Unlock()
	s.onEachMount(func(p *process) { p.ok(p.sync()) })
	if !s.passing() {
		return
	}
	w.check()
	for i, m := range s.machines {
		if m.doomed, m.overdue, m.locksIn = false, false, nil; m.killed() {
			s.dead, s.machines[i] = append(s.dead, m.client.ID()), s.boot(s.chance(2))
		} else if s.chance(4) {
			m.shrinkCaches()
		}
	}
	if s.chance(2) { // otherwise the next round meets this one's leases and delegations
		time.Sleep(idleTime)
		s.checkRegistrations()
	}
}

// onEachMount runs a process on each mount, and waits for them.
func (s *scenario) onEachMount(run func(*process)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.machines {
		s.spawn(m, run)
	}
	s.supervise()
}

// supervise waits until all processes and the fault have ended, and checks that no call waits too long. mu is held.
func (s *scenario) supervise() {
	const tick = 250 * time.Millisecond
	for s.err == nil && (len(s.processes) > 0 || s.faulting) {
		s.sleep(tick)
		for _, p := range s.processes {
			if p.waited += tick; p.calling == "" || s.frozen || !p.cutSince.IsZero() {
				p.waited = 0
			}
			if p.waited > s.maxWait && s.err == nil { // the stacks show what it waits for
				_ = pprof.Lookup("goroutine").WriteTo(s.history.Writer(), 1)
			}
			s.require(p.waited <= s.maxWait, boundedWait, "%v is still in %s", p, p.calling)
		}
	}
}

// excuseWaits restarts the count of how long each call waits whose description has a prefix.
func (s *scenario) excuseWaits(prefix string) {
	for _, p := range s.processes {
		if strings.HasPrefix(p.calling, prefix) {
			p.waited = 0
		}
	}
}

// sleep lets others run. mu is held.
func (s *scenario) sleep(d time.Duration) {
	s.mu.Unlock()
	defer s.mu.Lock()
	time.Sleep(d)
}

func (p *process) String() string { return fmt.Sprintf("%s/%d", p.host, p.pid) }

func (p *process) logf(format string, args ...any) {
	p.s.logf("%v: %s", p, fmt.Sprintf(format, args...))
}

func (p *process) chance(oneIn int) bool { return p.rng.IntN(oneIn) == 0 }

func (p *process) sleep(d time.Duration) { p.s.sleep(d) }

// pause sleeps for about as long as a request, a lease or an unused delegation lasts.
func (p *process) pause() {
	limit := oneOf(p.rng, time.Millisecond, 10*time.Millisecond, 500*time.Millisecond, 3*time.Second)
	p.sleep(time.Duration(p.rng.Int64N(int64(limit))))
}

// work pauses, now and then for longer than a silent client would keep its locks and names.
func (p *process) work() {
	if p.pause(); p.chance(24) {
		for range 40 {
			if p.sleep(time.Second); !p.overdue {
				p.s.excuseWaits("lock")
			}
		}
	}
}

func (p *process) anyDescriptor() *descriptor {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, d := range p.proc.descriptors {
		if d.pid == p.pid {
			return d
		}
	}
	return nil
}

// ok reports whether a call has succeeded. It may fail in the expected ways, and in any way on an overdue mount.
func (p *process) ok(err error, expected ...error) bool {
	isExpected := slices.ContainsFunc(expected, func(e error) bool { return errors.Is(err, e) })
	p.s.require(err == nil || isExpected || p.overdue, noError, "%v: %v", p, err)
	return err == nil
}

// closeDurably closes a file, and reports whether its content must be in the cluster at the end of the round.
func (p *process) closeDurably(d *descriptor) bool { return p.ok(p.close(d)) && p.durable() }

// durable reports whether the changes that were acknowledged so far must be in the cluster at the end of the round.
// Write-behind stays pending on a mount that will not lose it.
func (p *process) durable() bool { return !p.writeBehind || !p.doomed || p.ok(p.sync()) }

// put writes a file and closes it.
func (p *process) put(name string, flags uint32, data string) bool {
	d, err := p.open(name, flags)
	return p.ok(err) && p.ok(p.write(d, 0, data)) && p.ok(p.close(d))
}

// get reads a file and closes it.
func (p *process) get(name string) (data string, ok bool) {
	d, err := p.open(name, unix.O_RDONLY)
	if !p.ok(err) {
		return "", false
	}
	data, err = p.read(d)
	return data, p.ok(err) && p.ok(p.close(d))
}
