package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"eggsfs/internal/display"
	"eggsfs/internal/settings/unitflag"
	"eggsfs/jepsen/acceptance"
	"eggsfs/jepsen/report"
)

// existingTime is the default of --time with --cluster, and of --wait. A server takes up to ten minutes to boot.
const existingTime = 30 * time.Minute

// The flags of run that need --cluster, and those that work with and without it.
var (
	existingOnly = []string{"cluster", "key-file", "dir", "space", "wait", "fault-command", "yes"}
	ofBothModes  = []string{"time", "seed", "out", "bin", "mounts", "pace", "keep"}
)

// existingFlags are the flags for an existing cluster.
type existingFlags struct {
	o   acceptance.Options
	yes bool
}

func (f *existingFlags) add(l *pflag.FlagSet) {
	f.addConnection(l, "check the existing cluster with these nodes, ADDR[,ADDR…]",
		"its key (default: $EGGS_KEY_FILE, then as for eggs)")
	l.StringVar(&f.o.Dir, "dir", "", "path in that cluster, in which the run makes its directory")
	unitflag.Size(l, &f.o.Space, "space", 0,
		"most bytes of files to write there, 16 MiB or more (default: 4 MiB for each second, up to 8 GiB)")
	l.StringVar(&f.o.FaultCommand, "fault-command", "", "program that stops and starts a node of that cluster")
	l.BoolVarP(&f.yes, "yes", "y", false, "do not ask before --fault-command is used")
}

func (f *existingFlags) addConnection(l *pflag.FlagSet, cluster, key string) {
	l.StringSliceVar(&f.o.Addresses, "cluster", nil, cluster)
	l.StringVar(&f.o.KeyFile, "key-file", "", key)
	unitflag.Duration(l, &f.o.Wait, "wait", existingTime, "how long to wait for its nodes and disks to return")
}

// checkFlagsOfMode refuses the flags that would have no effect.
func checkFlagsOfMode(l *pflag.FlagSet) (err error) {
	existing := l.Changed("cluster")
	l.Visit(func(f *pflag.Flag) {
		switch needsCluster := slices.Contains(existingOnly, f.Name); {
		case needsCluster && !existing:
			err = fmt.Errorf("--%s needs --cluster", f.Name)
		case existing && !needsCluster && !slices.Contains(ofBothModes, f.Name):
			err = fmt.Errorf("--%s is only for clusters that eggsjepsen starts, so it conflicts with --cluster", f.Name)
		}
	})
	return err
}

// runExisting is run with --cluster.
func (f *flags) runExisting(cmd *cobra.Command) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o, out := f.existing.o, display.NewWriter(cmd.OutOrStdout())
	o.Time, o.Pace, o.Mounts, o.Keep, o.Log = existingTime, f.o.Pace, f.o.Mounts, f.o.Keep, out
	o.Seed, o.Bin = cmp.Or(f.o.Seed, uint64(1+rand.IntN(1_000_000))), cmp.Or(f.o.Bin, filepath.Dir(self))
	o.MountIO, o.Command = []string{self, mountIO}, commandLine()
	if cmd.Flags().Changed("time") {
		o.Time = f.o.Time
	}
	if cmd.Flags().Changed("out") {
		o.Out = f.o.Out
	}
	run, err := acceptance.Prepare(cmd.Context(), o)
	if err != nil {
		return err
	}
	defer run.Close()
	fmt.Fprint(out, run.Plan())
	if o.FaultCommand != "" && !f.existing.yes && !confirm(cmd.Context(), cmd.InOrStdin(), out) {
		return errors.New("--fault-command was not confirmed, and nothing was done; --yes skips the question")
	}
	// A pulled cable may end the operator's session, and Ctrl-C the tee behind a pipe. The run outlasts both.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGPIPE)
	interrupts := make(chan os.Signal, 2)
	signal.Notify(interrupts, os.Interrupt)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if err := context.Cause(cmd.Context()); err != nil {
		return err
	}
	r, err := run.Do(ctx, interrupts)
	return printExisting(out, r, run.Out(), err)
}

func confirm(ctx context.Context, in io.Reader, out io.Writer) bool {
	fmt.Fprint(out, "Stop these nodes? [y/N] ")
	answers := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case answer := <-answers:
		return answer == "y" || answer == "yes"
	case <-ctx.Done():
		return false
	}
}

func commandLine() string {
	words := []string{"eggsjepsen"}
	for _, arg := range os.Args[1:] {
		words = append(words, display.ShellWord(arg))
	}
	return strings.Join(words, " ")
}

// printExisting prints the result of a run or a verification, and returns the error that stands for it.
func printExisting(out io.Writer, r *report.Report, dir string, err error) error {
	if r == nil {
		return err
	}
	printReport(out, r, dir)
	if r.Existing.Kept {
		fmt.Fprintf(out, "%s is kept: 'eggsjepsen verify %s' checks it again, and 'eggs rm -r %[1]s' removes it\n",
			r.Existing.Dir, display.ShellWord(dir))
	}
	if !r.Passed {
		fmt.Fprintln(out, "0 passed, 1 failed")
		if err != nil {
			fmt.Fprintln(display.Stderr, "eggsjepsen:", err)
		}
		return errFailed
	}
	fmt.Fprintln(out, "1 passed, 0 failed")
	return err
}

func verifyCommand() *cobra.Command {
	var f existingFlags
	cmd := &cobra.Command{
		Use: "verify DIR", Short: "verify the files of a run on an existing cluster again", Args: cobra.ExactArgs(1),
		Long: `verify checks each file in the ledger of 'eggsjepsen run --cluster', and every block of it.
DIR is that run's --out. Use it after an interrupted run, such as one whose own machine lost
power. It does not check the history of names and directories. What has failed before still
counts, even if it has been repaired. After a pass it removes the run's files.

Exit codes: 0 passed, 1 failed, 2 it could not run.`,
		RunE: func(cmd *cobra.Command, a []string) error {
			f.o.Out, f.o.Command, f.o.Log = a[0], commandLine(), display.NewWriter(cmd.OutOrStdout())
			r, dir, err := acceptance.Verify(cmd.Context(), f.o)
			return printExisting(f.o.Log, r, dir, err)
		},
	}
	f.addConnection(cmd.Flags(), "nodes of the cluster, ADDR[,ADDR…] (default: the run's)",
		"its key (default: the run's)")
	cmd.Flags().BoolVar(&f.o.Keep, "keep", false, "keep the run's files after a pass")
	addBinFlag(cmd, &f.o.Bin)
	return cmd
}
