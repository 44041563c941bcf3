package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// bench measures the same actions in the cluster, through the client library, and in any folder, through the operating
// system, so that the results can be compared.
type bench struct {
	o       *options
	callers int
	count   int
	size    int
	dirs    int
	stream  int64
	streams int
	random  int
	dir     string
	keep    string
	reuse   string
	limit   time.Duration
	cold    bool
	sync    bool
	pids    []int
	only    []string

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

// benchFolder is where the actions happen. The i-th file is fi, the i-th directory di; i also determines which of its
// directories they are in.
type benchFolder interface {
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

const benchActions = "create, stat, mkdir, move, movedir, names, list, write, read, reread, random, unlink, rmdir"

func benchCommand(o *options) *cobra.Command {
	b := &bench{o: o}
	var pids string
	cmd := &cobra.Command{
		Use: "bench", Short: "benchmark the cluster or a mounted file system, in a temporary directory",
		Args: args(cobra.NoArgs),
		Long: `bench creates, stats, lists, reads and removes files and directories, and prints
throughput, latency and CPU time. It uses the client library, or with --dir any mounted
directory through the operating system, so that both can be compared with each other and
with other file systems. CPU time is its own plus that of the processes in --pids.

Rates are per second: files, directories, renames (move: files, movedir: directories; between
directories if there are several, and back), entries (names: without attributes, list: with them),
MiB (write, read, reread) or 4 KiB reads (random).

` + exitCodes,
		Example: "  eggs bench --callers 256 --count 20000\n  eggs bench --dir /mnt/eggs --callers 16 --size 1024",
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, p := range strings.Fields(strings.ReplaceAll(pids, ",", " ")) {
				n, err := strconv.Atoi(p)
				if err == nil {
					_, err = os.Stat(fmt.Sprintf("/proc/%d/stat", n))
				}
				if err != nil {
					return usageError{fmt.Errorf("--pids %s: %q is not a process id", pids, p)}
				}
				b.pids = append(b.pids, n)
			}
			if err := b.validate(); err != nil {
				return usageError{fmt.Errorf("bench: %w", err)}
			}
			return b.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.IntVar(&b.callers, "callers", 16, "number of concurrent callers")
	f.IntVar(&b.count, "count", 5000, "number of files")
	f.IntVar(&b.size, "size", 1024, "size of each file in bytes")
	f.IntVar(&b.dirs, "dirs", 0, "number of directories for the files (default 64, 1 with --dir)")
	f.Int64Var(&b.stream, "stream", 0, "size of each large file in MiB, 0 for none")
	f.IntVar(&b.streams, "streams", 1, "number of concurrent large files")
	f.IntVar(&b.random, "random", 2000, "number of random reads of the large files")
	f.StringVar(&b.dir, "dir", "", "benchmark this directory through the operating system")
	f.StringVar(&b.keep, "keep", "", "create a directory with this name and keep it afterwards")
	f.StringVar(&b.reuse, "reuse", "", "reuse a directory left by --keep; requires --only")
	f.DurationVar(&b.limit, "limit", 0, "time limit for each operation type, 0 for none")
	f.BoolVar(&b.cold, "cold", false, "drop the machine's page cache before read and random (root)")
	f.BoolVar(&b.sync, "fsync", false, "with --dir: fsync large files before close")
	f.StringVar(&pids, "pids", "", "ids of processes whose CPU time is included")
	f.StringSliceVar(&b.only, "only", nil, "run only these operations: "+benchActions)
	return cmd
}

func (b *bench) validate() error {
	if b.callers < 1 || b.count < 1 || b.streams < 1 || b.random < 1 {
		return errors.New("--callers, --count, --streams and --random must be positive")
	}
	if b.size < 0 || b.stream < 0 || b.dirs < 0 || b.limit < 0 {
		return errors.New("--size, --stream, --dirs and --limit must not be negative")
	}
	for _, name := range b.only {
		if !slices.Contains(strings.Split(benchActions, ", "), name) {
			return fmt.Errorf("--only %s: must be some of %s", name, benchActions)
		}
		if b.stream == 0 && slices.Contains([]string{"write", "read", "reread", "random"}, name) {
			return fmt.Errorf("--only %s needs --stream", name)
		}
	}
	if b.cold && b.stream == 0 {
		return errors.New("--cold needs --stream")
	}
	if b.reuse != "" && (b.keep != "" || len(b.only) == 0) {
		return errors.New("--reuse needs --only and excludes --keep")
	}
	if b.dirs == 0 {
		if b.dirs = 64; b.dir != "" {
			b.dirs = 1
		}
	}
	return nil
}

func (b *bench) run(ctx context.Context) error {
	p, err := b.open(ctx)
	if err != nil {
		return err
	}
	defer func() {
		if err := p.close(b.keep != "" || b.reuse != ""); err != nil {
			b.o.say("the folder of this run stays: %v", err)
		}
	}()
	defer func() {
		for _, f := range b.files {
			_ = f.Close()
		}
	}()
	results := []benchResult{}
	done := map[string]int{} // calls of each action
	for _, a := range b.actions(p) {
		if !b.needed(a.name) {
			continue
		}
		if on := builds[a.name]; on != "" && b.reuse == "" {
			a.count = min(a.count, done[on])
		}
		if b.cold && (a.name == "read" || a.name == "random") {
			if err := dropCaches(); err != nil {
				return err
			}
		}
		r, err := b.measure(ctx, a)
		if err != nil {
			return fmt.Errorf("bench %s: %w", a.name, err)
		}
		done[a.name] = r.done
		if len(b.only) > 0 && !slices.Contains(b.only, a.name) {
			continue
		}
		results = append(results, r)
		if !b.o.json() {
			fmt.Fprintln(stdout, r)
		}
	}
	if b.o.json() {
		return printJSON(results)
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
	if len(b.only) == 0 || slices.Contains(b.only, name) {
		return true
	}
	if b.reuse != "" {
		return false
	}
	return slices.ContainsFunc(b.only, func(asked string) bool {
		return builds[asked] == name || name == "write" && asked == "random" ||
			name == "create" && (asked == "list" || asked == "names")
	})
}

// actions are all of them, in the order in which they build on each other.
func (b *bench) actions(p benchFolder) []action {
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
		{"create", b.count, b.callers, one(p.create)},
		{"stat", b.count, b.callers, one(p.stat)},
		{"mkdir", b.count, b.callers, one(p.mkdir)},
		{"move", b.count, b.callers, two(fileName)},
		{"movedir", b.count, b.callers, two(dirName)},
		{"names", 1, 1, list(false)},
		{"list", 1, 1, list(true)},
	}
	if b.stream > 0 {
		mib := int(b.stream)
		read := func(ctx context.Context, s int) (int, error) { return mib, b.readAll(ctx, p, s) }
		all = append(
			all,
			action{"write", b.streams, b.streams, func(ctx context.Context, s int) (int, error) {
				return mib, p.write(ctx, s)
			}},
			action{"read", b.streams, b.streams, read},
			action{"reread", b.streams, b.streams, read},
			b.randomReads(p),
		)
	}
	return append(
		all,
		action{"unlink", b.count, b.callers, one(p.unlink)},
		action{"rmdir", b.count, b.callers, one(p.rmdir)},
	)
}

// benchResult is the result of one action.
type benchResult struct {
	Action  string  `json:"action"`
	Callers int     `json:"callers"`
	Count   int     `json:"count"` // units done
	Rate    float64 `json:"per_second"`
	P50     float64 `json:"p50_ms"`
	P99     float64 `json:"p99_ms"`
	CPU     float64 `json:"cpu_ms_each"`
	Peak    float64 `json:"peak_mib"` // most memory that this process ever had
	done    int     // calls done
}

// String is the line that is printed.
func (r benchResult) String() string {
	return fmt.Sprintf("%-8s %4d callers  %8.0f /s   p50 %7.2f ms   p99 %7.2f ms   CPU %6.3f ms each",
		r.Action, r.Callers, r.Rate, r.P50, r.P99, r.CPU)
}

func (b *bench) measure(ctx context.Context, a action) (benchResult, error) {
	times := make([]time.Duration, a.count)
	var next, units atomic.Int64
	var failed atomic.Pointer[error]
	cpu, begin := b.cpu(), time.Now()
	var wg sync.WaitGroup
	for range a.callers {
		wg.Go(func() {
			for failed.Load() == nil && ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= a.count {
					return
				}
				t := time.Now()
				n, err := a.do(ctx, i)
				if err != nil {
					failed.Store(&err)
					return
				}
				times[i] = time.Since(t)
				units.Add(int64(n))
				if b.limit > 0 && time.Since(begin) >= b.limit {
					return
				}
			}
		})
	}
	wg.Wait()
	if d, err := os.Open(b.dir); b.dir != "" && err == nil {
		_ = d.Sync() // a mount with write-behind may not have sent all yet
		d.Close()
	}
	took, used := time.Since(begin), b.cpu()-cpu
	if e := failed.Load(); e != nil {
		return benchResult{}, *e
	}
	if err := ctx.Err(); err != nil {
		return benchResult{}, err
	}
	n := min(int(next.Load()), a.count)
	if n == 0 || units.Load() == 0 {
		return benchResult{}, errors.New("nothing was there to do")
	}
	times = times[:n]
	slices.Sort(times)
	ms := func(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
	each := float64(units.Load())
	return benchResult{
		Action: a.name, Callers: a.callers, Count: int(each), Rate: each / took.Seconds(),
		P50: ms(times[n/2]), P99: ms(times[n*99/100]), CPU: ms(used) / each, Peak: peakMiB(), done: n,
	}, nil
}

// cpu returns the CPU time that this process and those in --pids have used.
func (b *bench) cpu() time.Duration {
	var self syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &self)
	total := time.Duration(self.Utime.Nano() + self.Stime.Nano())
	for _, pid := range b.pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue
		}
		_, rest, _ := strings.Cut(string(text), ") ")
		f := strings.Fields(rest)
		if len(f) < 13 {
			continue
		}
		user, _ := strconv.ParseInt(f[11], 10, 64)
		system, _ := strconv.ParseInt(f[12], 10, 64)
		total += time.Duration(user+system) * 10 * time.Millisecond // USER_HZ is 100
	}
	return total
}

// peakMiB returns the most resident memory that this process ever had.
func peakMiB() float64 {
	text, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(text), "VmHWM:")
	if f := strings.Fields(rest); len(f) > 0 {
		kib, _ := strconv.ParseFloat(f[0], 64)
		return kib / 1024
	}
	return 0
}

// dropCaches empties the page cache, so that the next reads come from the disks.
func dropCaches() error {
	syscall.Sync()
	if err := os.WriteFile("/proc/sys/vm/drop_caches", []byte("1\n"), 0o200); err != nil {
		return fmt.Errorf("--cold: cannot drop the page cache: %w", err)
	}
	return nil
}
