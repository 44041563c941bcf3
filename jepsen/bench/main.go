package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"eggsfs/eggs"
)

const usage = `bench [flags]: measures EggsFS on this machine and prints a table

  --bin DIR      the binaries (default: the folder of this one)
  --json FILE    the same as JSON (default: bench.json in --bin)
  --baseline X   what this build is compared with (BENCH_BASELINE): a folder with eggs, eggsnode and eggsfuse, a release
                 such as 0.10, which is built from the checkout in the current folder, or none (default: last, the
                 newest release; with --peers none)
  --short        a fraction of the work, too little to judge (BENCH_SHORT=1)
  --trials N     trials of each measurement; the median is shown (BENCH_TRIALS, default 5, with --short 1). With 5 or
                 more, a part that shows a regression gets 6 further trials
  --tree N       files in the tree of the jobs, a multiple of 10 (BENCH_TREE, default 600, with --short 300)
  --parts LIST   only these (BENCH_PARTS): start,idle,library,metrics,mount,shared,list,jobs,listing,walks,dataset,
                 large,writers,cache,slow,failover. On request: s3, whose systems are eggss3, minio, versitygw and
                 seaweeds3; interfaces, whose systems are mount, mount4k, command, package, eggss3 and minio; and
                 features
  --systems LIST the file systems that the parts from mount to writers compare (BENCH_SYSTEMS):
                 library,mount,behind,direct,stale,loopback,plain, and seaweedfs,juicefs,writeback,cephfs (by default
                 only for dataset). behind, direct and stale are mounts with --write-behind, --direct-io and
                 --file-timeout 1s, and writeback is JuiceFS with --writeback. For large there are also notls, a mount
                 with --block-tls off; directnotls, the same with --direct-io; and juicetls, JuiceFS with TLS to MinIO
  --peers        the same as --parts mount,shared,list,jobs,listing,dataset,large,writers
                 --systems mount,behind,direct,stale,loopback,notls,juicetls,seaweedfs,juicefs,writeback,cephfs
  --million      instead: 1,000,000 files (BENCH_FILES) against 10,000
  --networks     instead: shaped links, in one trial and as root. The parts are streams,column,small,overload.
                 The first three compare the systems tcp,mount,seaweedfs,cephfs
  --disks        instead: emulated hard disks, in one trial and as root. The parts are large,streams,small,overload,
                 and upkeep, which adds scrub, repair and erase to them. The systems are hdd,noclass, and on request
                 flashlog,seaweedfs,cephfs

The part features needs root, rclone and rsync. It reports the requests of each row by method on standard error.

  --rows LIST    patterns of its rows, such as undelete,go_* (BENCH_ROWS, default: all)
  --sizes LIST   files in the tree (BENCH_SIZES, default 500,5000). Every fifth has 110 KB, and the others 2 KB
  --shape NAME   of the tree (BENCH_SHAPE): wide, with 5 files in each directory of two levels (default); deep, with
                 chains of 10 directories of 2 files; flat, one directory; or large, a file of 64 MiB for each 500
  --delay TIME   added to each round trip of the client (BENCH_DELAY, default 5ms)

The parts from mount to cache need root: servers and clients are on different hosts, so blocks use TLS. From mount to
dataset, mounts work in a changeable home with a quota. A round trip takes about 0.4 ms from mount to listing, and
5 ms in walks.

weed, juicefs, redis-server, minio, versitygw, aws, ceph, ceph-mon, ceph-osd, ceph-mds and ceph-fuse are taken from
PATH, or from variables such as BENCH_WEED and BENCH_REDIS_SERVER. If one is missing, its row says so.

Exit codes: 0 measured (targets may be missed), 1 could not run, or interrupted, 2 usage.
`

// defaultTrials lets two trials be disturbed without moving the median out of the range of the others.
const defaultTrials = 5

// env is one run.
type env struct {
	build // whose turn it is

	baseline *build // nil without one
	bin      string // the programs of this build
	dir      string // everything is in it, and it is removed
	short    bool
	trials   int
	tree     int // files in the tree of the jobs; 0: the default
	parts    []string
	systems  []string // that are compared
	chosen   bool     // systems is not the default
	dirNames int      // names given to workers' directories so far
	undo     []func() // what Close does, last first
	begin    time.Time
	made     *source // what the jobs copy, once it is made
	plan     featurePlan

	servers, clients place // of the daemons that this program starts itself
	inHome           bool  // mounts of EggsFS work in a home directory
}

func main() { os.Exit(run(os.Args[1:])) }

func run(args []string) int {
	self, err := os.Executable()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	if serve := subprocess(args); serve != nil {
		if err := serve(); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
			return 1
		}
		return 0
	}
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.Usage = func() { fmt.Fprint(os.Stderr, usage) }
	bin := f.String("bin", filepath.Dir(self), "")
	out := f.String("json", "", "")
	baseline := f.String("baseline", os.Getenv("BENCH_BASELINE"), "")
	short := f.Bool("short", os.Getenv("BENCH_SHORT") != "", "")
	trials := f.Int("trials", 0, "")
	tree := f.String("tree", os.Getenv("BENCH_TREE"), "")
	parts := f.String("parts", os.Getenv("BENCH_PARTS"), "")
	systems := f.String("systems", os.Getenv("BENCH_SYSTEMS"), "")
	million := f.Bool("million", false, "")
	peers := f.Bool("peers", false, "")
	networks := f.Bool("networks", false, "")
	disks := f.Bool("disks", false, "")
	plan := featureFlags(f)
	if err := f.Parse(args); err != nil || f.NArg() > 0 {
		return 2
	}
	if *out == "" {
		*out = filepath.Join(*bin, "bench.json")
	}
	e := &env{build: build{*bin, &Report{}}, bin: *bin, short: *short, trials: *trials, begin: time.Now()}
	if e.trials <= 0 {
		e.trials = pick(e, defaultTrials, 1)
		if n, err := strconv.Atoi(os.Getenv("BENCH_TRIALS")); err == nil && n > 0 {
			e.trials = n
		}
	}
	switch {
	case *disks:
		e.trials = 1
		err = e.chooseDisks(*parts, *systems)
	case *networks:
		e.trials = 1
		err = e.chooseNetworks(*parts, *systems)
	default:
		err = e.choose(*parts, *systems, *peers)
	}
	if err = cmp.Or(err, e.chooseTree(*tree), e.chooseFeatures(plan)); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if e.dir, err = os.MkdirTemp("/var/tmp", "eggs-bench-"); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	defer os.RemoveAll(e.dir)
	defer e.Close()
	e.rep.Machine = e.machine()
	switch {
	case *disks:
		err = e.disks(ctx)
	case *networks:
		err = e.networks(ctx)
	case *million:
		e.million(ctx)
	case *peers:
		err = e.all(ctx, cmp.Or(*baseline, "none"))
	default:
		err = e.all(ctx, cmp.Or(*baseline, "last"))
	}
	if err != nil && ctx.Err() == nil { // after an interrupt the rows so far are printed
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	return e.finish(ctx, *out)
}

// subprocess returns what this program does if it has started itself with the arguments, and otherwise nil.
func subprocess(args []string) func() error {
	switch {
	case len(args) == 4 && args[0] == "loopback":
		return func() error { return serveLoopback(args[1], args[2], args[3]) }
	case len(args) == 1 && args[0] == "rank":
		return func() error { return serveRank(os.Stdin, os.Stdout) }
	case len(args) > 0 && args[0] == "copy":
		return func() error { return copyFiles(args[1:]) }
	case len(args) == 3 && args[0] == "load":
		return func() error { return runLoad(args[1], args[2]) }
	}
	return nil
}

// choose notes which parts and systems are measured. Both are lists of names, "" for the usual ones.
func (e *env) choose(parts, systems string, peers bool) error {
	all := []string{
		"start", "idle", "library", "metrics", "mount", "shared", "list", "jobs", "listing", "walks", "dataset",
		"large", "writers", "cache", "slow", "failover",
	}
	e.parts = slices.Clone(all)
	e.systems = []string{"library", "mount", "behind", "direct", "stale", "loopback", "plain"}
	if peers {
		e.parts = []string{"mount", "shared", "list", "jobs", "listing", "dataset", "large", "writers"}
		e.systems = []string{"mount", "behind", "direct", "stale", "loopback", "notls", "juicetls"}
		e.systems = append(e.systems, peerSystems...)
	}
	if parts != "" {
		e.parts = strings.Split(parts, ",")
	}
	if systems != "" {
		e.systems, e.chosen = strings.Split(systems, ","), true
	}
	all = append(all, "s3", "interfaces", "features") // they need programs that `make bench` does not build
	for _, name := range e.parts {
		if !slices.Contains(all, name) {
			return fmt.Errorf("no part is called %q; there are %s", name, strings.Join(all, ", "))
		}
	}
	for _, name := range e.systems {
		known := slices.ContainsFunc(e.hosts(), func(h host) bool { return h.system == name })
		if !known && !slices.Contains(gateways, name) && !slices.Contains(interfaces, name) {
			return fmt.Errorf("no system is called %q", name)
		}
	}
	return nil
}

// finish compares the results with the targets and prints the report.
func (e *env) finish(ctx context.Context, out string) int {
	if e.baseline != nil {
		e.rep.merge(e.baseline.rep)
	}
	e.rep.arrange()
	e.rep.evaluate(slices.Concat(targets, networkTargets(), diskTargets()))
	e.rep.Machine = append(e.rep.Machine, fmt.Sprintf("- the run took %s", time.Since(e.begin).Round(time.Second)))
	if ctx.Err() != nil {
		e.rep.Machine = append(e.rep.Machine, "- **interrupted**: the rest was not measured")
	}
	e.rep.markdown(os.Stdout)
	f, err := os.Create(out)
	if err == nil {
		err = e.rep.json(f)
		if cerr := f.Close(); err == nil {
			err = cerr
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	e.progressf("as JSON: %s", out)
	if ctx.Err() != nil {
		return 1
	}
	return 0
}

// all does the measurements. Each starts what it needs.
func (e *env) all(ctx context.Context, baseline string) error {
	if err := e.chooseBaseline(ctx, baseline); err != nil {
		return err
	}
	e.againstBaseline(ctx, "start", "Start", e.trials, e.start)
	e.againstBaseline(ctx, "idle", "Idle", e.trials, e.idle)
	e.againstBaseline(ctx, "library", "Client library", e.trials, e.library)
	e.part(ctx, "metrics", "Metrics", e.metrics)
	e.compare(ctx, "mount", "Small files in a folder", e.files)
	e.compare(ctx, "shared", "Four processes on two mounts in one directory", e.shared)
	e.compare(ctx, "list", "Directories of 10,000 entries; cold lookups", e.lists)
	e.compare(ctx, "jobs", "What people do all day", e.jobs)
	e.compare(ctx, "listing", "A cold listing of a tree", e.listing)
	e.compare(ctx, "walks", "Walks at a round trip of 5 ms", e.walks)
	e.compare(ctx, "dataset", "Data sets", e.dataset)
	e.compare(ctx, "large", fmt.Sprintf("Large files, %d MiB in all", e.largeSum()), e.large)
	e.compare(ctx, "writers", "Many writers", e.writers)
	e.part(ctx, "cache", "The mount's disk cache", func(ctx context.Context, title string) error {
		return e.onHosts("cache", title, func() error { return e.again(ctx, title) })
	})
	e.part(ctx, "slow", "Slow disks", e.slowDisk)
	e.part(ctx, "s3", "S3", e.s3)
	e.part(ctx, "interfaces", "Copies through each interface", e.interfaces)
	e.part(ctx, "features", "Features on many files", e.features)
	// One turn of failover has all its trials.
	e.againstBaseline(ctx, "failover", "Failover: every one of 256 shards takes a write again", 1, e.failover)
	return nil
}

func (e *env) wants(name string) bool { return slices.Contains(e.parts, name) }

// part runs f if it was asked for; its error becomes a row.
func (e *env) part(ctx context.Context, name, title string, f func(context.Context, string) error) {
	if !e.wants(name) || ctx.Err() != nil {
		return
	}
	if err := f(ctx, title); err != nil {
		e.rep.fail(title, name, "", err)
	}
}

// progressf reports progress on standard error.
func (e *env) progressf(format string, a ...any) {
	fmt.Fprintf(os.Stderr, "%6.1f s  %s\n", time.Since(e.begin).Seconds(), fmt.Sprintf(format, a...))
}

// Close ends what was started, the last first.
func (e *env) Close() {
	for _, f := range slices.Backward(e.undo) {
		f()
	}
	e.undo = nil
}

// pick returns long, or short in a short run.
func pick[T any](e *env, long, short T) T {
	if e.short {
		return short
	}
	return long
}

// said returns what a command prints.
func said(name string, args ...string) string {
	b, err := exec.Command(name, args...).Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(b))
}

// version returns that of the programs in a folder.
func version(programs string) string {
	return "eggsfs " + strings.TrimPrefix(said(filepath.Join(programs, "eggs"), "version"), "eggs ")
}

// machine describes the machine.
func (e *env) machine() []string {
	load, _ := os.ReadFile("/proc/loadavg")
	disk := strings.Join(strings.Fields(said("findmnt", "-no", "SOURCE,FSTYPE", "-T", e.dir)), " ")
	return []string{
		fmt.Sprintf("- %d cores, Linux %s, %s, %s, load before: %s", runtime.NumCPU(), said("uname", "-r"),
			runtime.Version(), time.Now().Format(time.DateOnly), strings.Join(strings.Fields(string(load))[:3], " ")),
		fmt.Sprintf("- %s; data on %s", version(e.bin), disk),
		fmt.Sprintf("- %s, the median is shown", plural(e.trials, "trial")),
		fmt.Sprintf("- everything on this machine with shipped defaults: fsync on a majority of three replicas, "+
			"%d shards; the client is the calling program and its mount", eggs.Shards),
	}
}
