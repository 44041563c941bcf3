package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/internal/backoff"
	"eggsfs/internal/settings/unitflag"
	"eggsfs/jepsen/acceptance"
	"eggsfs/jepsen/harness"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/report"
	"eggsfs/jepsen/workload"
)

// mixed is what "--nemesis mixed" stands for: one fault of each sort.
var mixed = []string{
	"kill-one", "kill-minority", "kill-all", "pause-one", "leaders", "rolling", "kill-client", "kill-mount",
	"remount", "drop-caches", "cut-mount", "grow", "replace", "rot-log", "partition-halves", "partition-leader",
	"partition-ring", "slow", "loss", "disk-slow", "folder-full", "power-one", "power-all", "rot-blocks",
	"unreadable-blocks", "rot-tables", "clock-jump",
}

// sharing is what "--nemesis sharing" stands for: the faults that matter to locks and open files.
var sharing = []string{
	"kill-mount", "pause-mount", "cut-mount", "leaders", "kill-leader", "freeze", "pause-mount-long", "cut-mount-long",
}

// datasets is what "--nemesis datasets" stands for: the faults that matter to blocks and pending uploads. A fault that
// is listed twice comes twice as often.
var datasets = []string{
	"power-all", "power-all", "power-one", "kill-one", "kill-mount", "pause-mount", "pause-one", "disk-late",
	"disk-stuck", "disk-eio", "disk-full", "blocks-full", "rot-blocks", "unreadable-blocks", "lose-index",
}

// flags are the flags of the command run.
type flags struct {
	o         harness.Options
	workloads []string
	nemeses   []string
	runs      int
	jobs      int
	soak      time.Duration
	existing  existingFlags
}

func runCommand() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "run", Short: "run workloads under fault injection and check the history", Args: cobra.NoArgs,
		Long: `run performs one run, or several with --runs or --soak, using consecutive seeds. The last
line is "N passed, N failed". The seed determines the order, timing and targets of the faults;
the history itself is not deterministic.

With --cluster it starts no nodes, and checks that cluster while you cause the faults. It needs
no root. It writes only to a new directory in --dir, and prints each outage. Ctrl-C ends the
workloads early. When all nodes and disks are back, it verifies every block of each acknowledged
file. A disk passes only with blocks from shortly before a cut of its node, and the run fails if a
whole class has none. It removes its directory after a pass, and keeps it after a failure.

--fault-command PROGRAM stops and starts one node at a time, while 'eggs node ok-to-stop' allows
it. The calls are "PROGRAM stop HOST ADDRESS" and "PROGRAM start HOST ADDRESS", without a
terminal. What was stopped is started again, also after Ctrl-C.

Exit codes: 0 all passed, 1 something failed, 2 it could not run.`,
		Example: `  eggsjepsen run --nodes 5 --time 120s --workload names,bank --nemesis kill-one,partition-halves
  eggsjepsen run --nemesis all --soak 8h
  eggsjepsen run --cluster 10.0.0.1:3447,10.0.0.2:3447 --key-file cluster.key --dir /`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkFlagsOfMode(cmd.Flags()); err != nil {
				return err
			}
			if cmd.Flags().Changed("cluster") {
				return f.runExisting(cmd)
			}
			return f.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	l := cmd.Flags()
	l.SortFlags = false
	l.IntVar(&f.o.Nodes, "nodes", 5, "servers, 1 to 9")
	l.IntVar(&f.o.Voters, "replicas", 3, "voters of each group, 3 or 5")
	unitflag.Duration(l, &f.o.Time, "time", 2*time.Minute,
		"how long clients work under faults; with --cluster the default is 30m")
	l.StringSliceVar(&f.workloads, "workload", []string{"all"},
		"names from list, all (but for datasets, copies, hardlinks, snapshots, streams and sharing), or sharing")
	l.StringSliceVar(&f.nemeses, "nemesis", []string{"mixed"},
		"names from list, mixed, all (but for long faults, emulated disks and operator mistakes), sharing, datasets, "+
			"operator, or none")
	l.IntVar(&f.o.Tempo, "tempo", 1, "this many times as many faults, each that much shorter")
	l.Uint64Var(&f.o.Seed, "seed", 0, "seed of the fault schedule (default: random)")
	l.StringVar(&f.o.Out, "out", "run/jepsen", "folder of the report; with --cluster the default is a new one")
	l.StringVar(&f.o.Bin, "bin", "", "folder of the binaries (default: this one's)")
	l.StringVar(&f.o.MountBin, "mount-bin", "", "folder of eggsfuse (default: --bin)")
	l.IntVar(&f.o.Mounts, "mounts", 3, "mounts that files, links and changes go through")
	l.BoolVar(&f.o.WriteBehind, "write-behind", false,
		"the mounts write behind; with links none of them is killed, as names may be lost then")
	l.BoolVar(&f.o.OneBehind, "one-write-behind", false, "only the first mount writes behind")
	l.BoolVar(&f.o.Cache, "cache", false, "enable the mounts' disk cache")
	unitflag.Duration(l, &f.o.Pace, "pace", 40*time.Millisecond, "mean pause of each worker between operations")
	l.BoolVar(&f.o.Loopback, "loopback", false, "no network namespaces: no faults of the network")
	l.BoolVar(&f.o.Keep, "keep", false, "keep the data of a run that has passed")
	l.BoolVar(&f.o.Brief, "brief", false, "skip the removal of all files at the end of a run")
	l.BoolVar(&f.o.Untimed, "untimed", false, "on emulated disks, operations must complete, but not within 3 s")
	l.IntVar(&f.jobs, "jobs", 1, "concurrent runs")
	l.IntVar(&f.runs, "runs", 1, "runs, each with the next seed, in folders by seed below --out")
	unitflag.Duration(l, &f.soak, "soak", 0, "repeat runs for this long, or until one fails")
	f.existing.add(l)
	return cmd
}

// stagger lies between the starts of concurrent runs, since a set-up takes more CPU than the rest of a run.
const stagger = 15 * time.Second

func (f *flags) run(ctx context.Context, out io.Writer) error {
	if f.o.Tempo < 1 {
		return fmt.Errorf("--tempo %d: must be 1 or more", f.o.Tempo)
	}
	if err := f.fill(out); err != nil {
		return err
	}
	s := &series{flags: f, out: out, do: harness.Run, command: command}
	return s.runAll(ctx, stagger)
}

// runAll does the runs, and prints how many have passed.
func (s *series) runAll(ctx context.Context, stagger time.Duration) error {
	if s.jobs < 1 {
		return fmt.Errorf("--jobs %d: must be 1 or more", s.jobs)
	}
	s.begin = time.Now()
	var wg sync.WaitGroup
	for job := range s.jobs {
		if job > 0 && (job >= s.runs && s.soak == 0 || !backoff.Sleep(ctx, stagger)) {
			break
		}
		wg.Go(func() {
			for o, ok := s.next(); ok; o, ok = s.next() {
				s.run(ctx, o)
			}
		})
	}
	wg.Wait()
	fmt.Fprintf(s.out, "%d passed, %d failed\n", s.passed, s.failed)
	if s.err == nil && s.failed > 0 {
		return errFailed
	}
	return s.err
}

// series is the state of the runs of one command.
type series struct {
	*flags
	out     io.Writer
	begin   time.Time
	do      func(context.Context, harness.Options) (*report.Report, error)
	command func(harness.Options) string // returns the command line that repeats a run

	mu                      sync.Mutex
	started, passed, failed int
	err                     error // of the first run that could not be done
}

// next returns the options of the next run, if there is one.
func (s *series) next() (o harness.Options, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil || s.soak > 0 && s.failed > 0 || s.started >= s.runs && time.Since(s.begin) >= s.soak {
		return o, false
	}
	o = s.o
	o.Seed += uint64(s.started)
	s.started++
	if s.runs > 1 || s.soak > 0 {
		o.Out = filepath.Join(o.Out, fmt.Sprint(o.Seed))
	}
	o.Command, o.Log = s.command(o), s.out
	return o, true
}

// run does one run and prints its result. Of concurrent runs each prints its log when it ends.
func (s *series) run(ctx context.Context, o harness.Options) {
	var log lockedBuffer
	if s.jobs > 1 {
		o.Log = &log
	}
	r, err := s.do(ctx, o)
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _ = log.buffer.WriteTo(s.out)
	if err != nil {
		fmt.Fprintf(s.out, "seed %d: could not run\n", o.Seed)
		s.err = cmp.Or(s.err, err)
		return
	}
	printReport(s.out, r, o.Out)
	if r.Passed {
		s.passed++
		return
	}
	s.failed++
	fmt.Fprintf(s.out, "run it again: %s\n", o.Command)
}

// printReport prints the counts and verdicts of a report that is in the folder dir.
func printReport(out io.Writer, r *report.Report, dir string) {
	for _, l := range r.Loads {
		fmt.Fprintf(out, "%-9s %6d acknowledged, %5d refused, %4d unknown, p50 %s, p99 %s, longest gap %s\n",
			l.Name, l.OK, l.Fail, l.Unknown, round(l.P50), round(l.P99), round(l.Gap))
	}
	for _, v := range r.Verdicts {
		word := "ok    "
		if !v.OK {
			word = "FAILED"
		}
		fmt.Fprintf(out, "%s %s: %s\n", word, v.Check, v.Text)
		if r.Existing != nil && (v.Check == acceptance.LedgerCheck || v.Check == acceptance.EvidenceCheck) {
			for _, line := range v.Excerpt {
				fmt.Fprintf(out, "       %s\n", line)
			}
		}
	}
	fmt.Fprintf(out, "%d faults, report: %s\n", len(r.Faults), filepath.Join(dir, "report.html"))
}

// lockedBuffer is a buffer that concurrent faults can log to.
type lockedBuffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func round(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }

// mountCommand is the process that the harness starts to read and write files of a mount.
func mountCommand() *cobra.Command {
	return &cobra.Command{
		Use: mountIO, Short: "read and write files of a mount, as told on standard input", Hidden: true,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return workload.ServeMount(cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
}

const mountIO = "mount-io"

// fill completes the options: it expands aliases such as all, and finds the binaries.
func (f *flags) fill(out io.Writer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	f.o.MountIO = []string{self, mountIO}
	f.o.Bin = cmp.Or(f.o.Bin, filepath.Dir(self))
	f.o.Seed = cmp.Or(f.o.Seed, uint64(1+rand.IntN(1_000_000)))
	for _, w := range f.workloads {
		group, ok := map[string][]workload.Workload{"all": workload.All(), "sharing": workload.Sharing()}[w]
		for _, each := range group {
			f.o.Workloads = append(f.o.Workloads, each.Name())
		}
		if !ok {
			f.o.Workloads = append(f.o.Workloads, w)
		}
	}
	for _, n := range f.nemeses {
		switch n {
		case "none":
		case "sharing":
			f.o.Nemeses = append(f.o.Nemeses, sharing...)
		case "datasets":
			f.o.Nemeses = append(f.o.Nemeses, datasets...)
		case "mixed", "all", "operator":
			some := f.possible(n, out)
			if len(some) == 0 {
				return fmt.Errorf("--nemesis %s: none of its faults can be injected here", n)
			}
			f.o.Nemeses = append(f.o.Nemeses, some...)
		default:
			f.o.Nemeses = append(f.o.Nemeses, n)
		}
	}
	return nil
}

// possible returns the faults of a group that can be injected here, and prints those that cannot.
func (f *flags) possible(group string, out io.Writer) []string {
	var not nemesis.Needs
	if os.Getuid() != 0 || f.o.Loopback {
		not |= nemesis.Network
	}
	if os.Getuid() != 0 {
		not |= nemesis.Disks
	}
	if f.o.Nodes < 3 {
		not |= nemesis.Many
	}
	if f.o.Nodes < 5 {
		not |= nemesis.Five
	}
	if f.o.Mounts == 0 || (f.o.WriteBehind || f.o.OneBehind) && slices.Contains(f.o.Workloads, "links") {
		not |= nemesis.Mounts
	}
	if !harness.HasClock(f.o.Bin) {
		not |= nemesis.Clocks
	}
	var some, left []string
	for _, k := range nemesis.Kinds() {
		switch {
		case k.Operator() != (group == "operator"), k.Long(), k.Needs&nemesis.Drives != 0:
		case group == "mixed" && !slices.Contains(mixed, k.Name):
		case k.Needs&not != 0:
			left = append(left, k.Name)
		default:
			some = append(some, k.Name)
		}
	}
	if len(left) > 0 {
		fmt.Fprintf(out, "cannot be done here, and is left out: %s\n", strings.Join(left, ", "))
	}
	return some
}

// command returns the command line that repeats a run.
func command(o harness.Options) string {
	nemeses := cmp.Or(strings.Join(o.Nemeses, ","), "none")
	s := fmt.Sprintf("eggsjepsen run --nodes %d --replicas %d --time %s "+
		"--workload %s --nemesis %s --seed %d --mounts %d --pace %s",
		o.Nodes, o.Voters, o.Time, strings.Join(o.Workloads, ","), nemeses, o.Seed, o.Mounts, o.Pace)
	if o.Tempo > 1 {
		s += fmt.Sprint(" --tempo ", o.Tempo)
	}
	if o.WriteBehind {
		s += " --write-behind"
	}
	if o.OneBehind {
		s += " --one-write-behind"
	}
	if o.MountBin != "" {
		s += " --mount-bin " + o.MountBin
	}
	if o.Brief {
		s += " --brief"
	}
	if o.Untimed {
		s += " --untimed"
	}
	if o.Cache {
		s += " --cache"
	}
	if o.Loopback {
		s += " --loopback"
	}
	return s
}

func listCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "list workloads and faults", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out := cmd.OutOrStdout()
			fmt.Fprintln(out, "Workloads:")
			for _, w := range workload.Known() {
				if !workload.Shares(w.Name()) {
					fmt.Fprintf(out, "  %-18s %s\n", w.Name(), workload.About[w.Name()])
				}
			}
			fmt.Fprintln(out, "\nWorkloads of programs that share files between mounts (the group sharing):")
			for _, w := range workload.Sharing() {
				fmt.Fprintf(out, "  %-18s %s\n", w.Name(), workload.About[w.Name()])
			}
			fmt.Fprintln(out, "\nFaults (* is among mixed):")
			operator := false
			for _, k := range nemesis.Kinds() {
				if k.Operator() && !operator {
					operator = true
					fmt.Fprintln(out, "\nOperator mistakes (the group operator; a run has these or other faults):")
				}
				star := ""
				if slices.Contains(mixed, k.Name) {
					star = "*"
				}
				fmt.Fprintf(out, "  %-22s %s\n", k.Name+star, k.About)
			}
			return nil
		},
	}
}

// judgeCommand checks a recorded history again, with the current checkers.
func judgeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "judge HISTORY", Short: "check a recorded history.jsonl again", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, a []string) error {
			in, err := os.Open(a[0])
			if err != nil {
				return err
			}
			defer in.Close()
			events, err := history.Read(in)
			if err != nil {
				return err
			}
			passed, failed := 0, 0
			for _, w := range workload.Known() {
				some := history.Of(events, w.Name())
				if len(some) == 0 {
					continue
				}
				for _, v := range w.Check(some, filepath.Dir(a[0])) {
					if v.OK {
						passed++
					} else {
						failed++
					}
					fmt.Fprintf(cmd.OutOrStdout(), "%t %s: %s\n%s", v.OK, v.Check, v.Text,
						strings.Join(append(v.Excerpt, ""), "\n"))
				}
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%d passed, %d failed\n", passed, failed)
			if failed > 0 || passed == 0 {
				return errFailed
			}
			return nil
		},
	}
}
