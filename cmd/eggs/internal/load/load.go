// Package load is the load generator of 'eggs bench'. It measures the same actions in a cluster, through the client
// library, and in any directory, through the operating system, so that the results can be compared.
//
// It parses no flags and prints nothing. It injects no faults and checks no consistency, as the fault harness does.
package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"eggsfs/client"
	"eggsfs/internal/machine"
)

// Actions are the names of the actions, in the order in which they run.
const Actions = "create, stat, mkdir, move, movedir, names, list, write, read, reread, random, unlink, rmdir"

// Config describes a run.
type Config struct {
	Callers     int   // concurrent ones
	Count       int   // of files, and of directories
	Size        int   // of each file, in bytes
	Dirs        int   // over which the files are spread
	StreamMiB   int64 // size of each large file; 0: there are none
	Streams     int   // concurrent large files
	RandomReads int   // of the large files

	Only  []string      // the actions to report; none: all
	Limit time.Duration // of each action; 0: none
	Keep  string        // name for the folder of the run, which then stays
	Reuse string        // name of a folder that Keep has left
	Cold  bool          // drop the page cache before read and random
	Sync  bool          // with Dir: fsync large files before they are closed
	PIDs  []int         // processes whose CPU time is included

	// Dir is a local directory to measure. If it is "", the cluster is measured through the client that Connect
	// returns.
	Dir     string
	Connect func(context.Context) (*client.Client, error)

	Measured   func(Result) // gets each result as soon as it is known
	LeftBehind func(error)  // is told why the folder of the run could not be removed
}

// bench is the state of a run.
type bench struct {
	Config

	mu    sync.Mutex
	files []io.Closer // opened, to be closed at the end
}

// action is one measured thing, done count times by callers.
type action struct {
	name    string
	count   int
	callers int
	do      func(ctx context.Context, i int) (units int, err error)
}

// target is where the actions happen. The i-th file is fi, the i-th directory di; i also determines which of its
// directories they are in.
type target interface {
	create(ctx context.Context, i int) error
	stat(ctx context.Context, i int) error
	mkdir(ctx context.Context, i int) error
	// move renames the i-th file or directory into the next directory and back. If there is only one directory, it
	// gets another name there.
	move(ctx context.Context, i int, name string) error
	unlink(ctx context.Context, i int) error
	rmdir(ctx context.Context, i int) error
	// list lists everything, with attributes if asked, and returns how many entries there were.
	list(ctx context.Context, attrs bool) (int, error)
	// write makes the s-th large file.
	write(ctx context.Context, s int) error
	// open opens the s-th large file.
	open(ctx context.Context, s int) (large, error)
	// close removes everything, unless it is to be kept, and disconnects.
	close(keep bool) error
}

// large is a large file opened for reading.
type large interface {
	ReadAt(p []byte, off int64) (int, error)
	Close() error
}

// Run measures the actions in a folder of their own, which it removes afterwards.
func Run(ctx context.Context, cfg Config) error {
	b := &bench{Config: cfg}
	p, err := b.open(ctx)
	if err != nil {
		return err
	}
	defer func() {
		if err := p.close(b.Keep != "" || b.Reuse != ""); err != nil {
			b.LeftBehind(err)
		}
	}()
	defer func() {
		for _, f := range b.files {
			_ = f.Close()
		}
	}()
	done := map[string][]int{} // calls of each action, by queue
	for _, a := range b.actions(p) {
		if !b.needed(a.name) {
			continue
		}
		queues := b.queues(a)
		if on := builds[a.name]; on != "" && b.Reuse == "" {
			queues = done[on]
		}
		if b.Cold && (a.name == "read" || a.name == "random") {
			if err := dropCaches(); err != nil {
				return err
			}
		}
		r, err := b.measure(ctx, a, queues)
		if err != nil {
			return fmt.Errorf("bench %s: %w", a.name, err)
		}
		done[a.name] = r.done
		if len(b.Only) == 0 || slices.Contains(b.Only, a.name) {
			b.Measured(r)
		}
	}
	return nil
}

// builds names for each action the one that makes what it needs.
var builds = map[string]string{
	"stat": "create", "move": "create", "movedir": "mkdir",
	"unlink": "create", "rmdir": "mkdir", "read": "write", "reread": "write",
}

// needed reports whether an action was asked for, or makes what one that was asked for needs.
func (b *bench) needed(name string) bool {
	if len(b.Only) == 0 || slices.Contains(b.Only, name) {
		return true
	}
	if b.Reuse != "" {
		return false
	}
	return slices.ContainsFunc(b.Only, func(asked string) bool {
		return builds[asked] == name || name == "write" && asked == "random" ||
			name == "create" && (asked == "list" || asked == "names")
	})
}

// actions are all of them, in the order in which they build on each other.
func (b *bench) actions(p target) []action {
	one := func(f func(context.Context, int) error) func(context.Context, int) (int, error) {
		return func(ctx context.Context, i int) (int, error) { return 1, f(ctx, i) }
	}
	two := func(name func(int) string) func(context.Context, int) (int, error) {
		return func(ctx context.Context, i int) (int, error) { return 2, p.move(ctx, i, name(i)) }
	}
	list := func(attrs bool) func(context.Context, int) (int, error) {
		return func(ctx context.Context, _ int) (int, error) { return p.list(ctx, attrs) }
	}
	all := []action{
		{"create", b.Count, b.Callers, one(p.create)},
		{"stat", b.Count, b.Callers, one(p.stat)},
		{"mkdir", b.Count, b.Callers, one(p.mkdir)},
		{"move", b.Count, b.Callers, two(fileName)},
		{"movedir", b.Count, b.Callers, two(dirName)},
		{"names", 1, 1, list(false)},
		{"list", 1, 1, list(true)},
	}
	if b.StreamMiB > 0 {
		mib := int(b.StreamMiB)
		read := func(ctx context.Context, s int) (int, error) { return mib, b.readAll(ctx, p, s) }
		all = append(
			all,
			action{"write", b.Streams, b.Streams, func(ctx context.Context, s int) (int, error) {
				return mib, p.write(ctx, s)
			}},
			action{"read", b.Streams, b.Streams, read},
			action{"reread", b.Streams, b.Streams, read},
			b.randomReads(p),
		)
	}
	return append(
		all,
		action{"unlink", b.Count, b.Callers, one(p.unlink)},
		action{"rmdir", b.Count, b.Callers, one(p.rmdir)},
	)
}

// Result is the result of one action. Its JSON is the output of 'eggs bench'.
type Result struct {
	Action  string  `json:"action"`
	Callers int     `json:"callers"`
	Count   int     `json:"count"` // units done
	Rate    float64 `json:"per_second"`
	P50     float64 `json:"p50_ms"`
	P99     float64 `json:"p99_ms"`
	CPU     float64 `json:"cpu_ms_each"`
	Peak    float64 `json:"peak_mib"` // most memory that this process ever had

	CPUByPID map[int]float64 `json:"cpu_ms_each_by_pid,omitempty"` // the parts of CPU that Config.PIDs have used

	done []int // calls done, by queue
}

// queues returns the lengths of the queues from which the callers of an action take their calls. Of n queues, queue q
// has the calls q, q+n, and so on. With as many directories as callers, each caller has a queue, and thus a directory
// in which it never waits for the kernel's lock. Otherwise all share one queue.
func (b *bench) queues(a action) []int {
	if a.callers != b.Dirs {
		return []int{a.count}
	}
	lengths := make([]int, a.callers)
	for i := range a.count {
		lengths[i%a.callers]++
	}
	return lengths
}

func (b *bench) measure(ctx context.Context, a action, queues []int) (Result, error) {
	timesOf := make([][]time.Duration, a.callers)
	next := make([]atomic.Int64, len(queues))
	var units atomic.Int64
	var failed atomic.Pointer[error]
	ownBefore, othersBefore := b.cpu()
	begin := time.Now()
	var wg sync.WaitGroup
	for caller := range a.callers {
		q := caller % len(queues)
		wg.Go(func() {
			for failed.Load() == nil && ctx.Err() == nil {
				position := int(next[q].Add(1)) - 1
				if position >= queues[q] {
					return
				}
				t := time.Now()
				n, err := a.do(ctx, q+position*len(queues))
				if err != nil {
					failed.Store(&err)
					return
				}
				timesOf[caller] = append(timesOf[caller], time.Since(t))
				units.Add(int64(n))
				if b.Limit > 0 && time.Since(begin) >= b.Limit {
					return
				}
			}
		})
	}
	wg.Wait()
	if d, err := os.Open(b.Dir); b.Dir != "" && err == nil {
		_ = d.Sync() // a mount with write-behind may not have sent all yet
		d.Close()
	}
	took := time.Since(begin)
	own, others := b.cpu()
	if e := failed.Load(); e != nil {
		return Result{}, *e
	}
	if err := ctx.Err(); err != nil {
		return Result{}, err
	}
	if units.Load() == 0 {
		return Result{}, errors.New("nothing was there to do")
	}
	times := slices.Concat(timesOf...)
	slices.Sort(times)
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	n, each := len(times), float64(units.Load())
	r := Result{
		Action: a.name, Callers: a.callers, Count: int(each), Rate: each / took.Seconds(), Peak: peakMiB(),
		P50: ms(times[n/2]), P99: ms(times[n*99/100]), CPU: ms(own-ownBefore) / each, CPUByPID: map[int]float64{},
	}
	for pid, used := range others {
		r.CPUByPID[pid] = ms(used-othersBefore[pid]) / each
		r.CPU += r.CPUByPID[pid]
	}
	for q, length := range queues {
		r.done = append(r.done, min(int(next[q].Load()), length))
	}
	return r, nil
}

// cpu returns the CPU time that this process has used, and that of each process in PIDs that still runs.
func (b *bench) cpu() (own time.Duration, others map[int]time.Duration) {
	var self syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &self)
	others = map[int]time.Duration{}
	for _, pid := range b.PIDs {
		if used, err := machine.CPUTime(pid); err == nil {
			others[pid] = used
		}
	}
	return time.Duration(self.Utime.Nano() + self.Stime.Nano()), others
}

// peakMiB returns the most resident memory that this process ever had.
func peakMiB() float64 {
	self, err := procfs.Self()
	if err != nil {
		return 0
	}
	status, _ := self.NewStatus()
	return float64(status.VmHWM) / (1 << 20)
}

// dropCaches empties the page cache, so that the next reads come from the disks.
func dropCaches() error {
	syscall.Sync()
	if err := os.WriteFile("/proc/sys/vm/drop_caches", []byte("1\n"), 0o200); err != nil {
		return fmt.Errorf("--cold: cannot drop the page cache: %w", err)
	}
	return nil
}
