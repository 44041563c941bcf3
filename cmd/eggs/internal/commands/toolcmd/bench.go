package toolcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/load"
	"eggsfs/internal/settings/unitflag"
)

func benchCommand(o *cli.Options) *cobra.Command {
	var b load.Config
	var pids string
	cmd := &cobra.Command{
		Use: "bench", Short: "benchmark the cluster or a mounted file system, in a temporary directory",
		Args: cli.Args(cobra.NoArgs),
		Long: `bench creates, stats, lists, reads and removes files and directories, and prints
throughput, latency and CPU time. It uses the client library, or with --dir any mounted
directory through the operating system, so that both can be compared with each other and
with other file systems. CPU time is its own plus that of the processes in --pids; the JSON
also has each one's part. If --dirs equals --callers, each caller works in its own directory.

Rates are per second: files, directories, renames (move: files, movedir: directories; between
directories if there are several, and back), entries (names: without attributes, list: with them),
MiB (write, read, reread) or 4 KiB reads (random).

` + cli.ExitCodes,
		Example: "  eggs bench --callers 256 --count 20000\n  eggs bench --dir /mnt/eggs --callers 16 --size 1024",
		RunE: func(cmd *cobra.Command, _ []string) error {
			for p := range strings.FieldsSeq(strings.ReplaceAll(pids, ",", " ")) {
				n, err := strconv.Atoi(p)
				if err == nil {
					_, err = os.Stat(fmt.Sprintf("/proc/%d/stat", n))
				}
				if err != nil {
					return cli.Usage(fmt.Errorf("--pids %s: %q is not a process id", pids, p))
				}
				b.PIDs = append(b.PIDs, n)
			}
			if err := checkBenchFlags(&b); err != nil {
				return cli.Usage(fmt.Errorf("bench: %w", err))
			}
			return runBenchmark(cmd.Context(), o, b)
		},
	}
	f := cmd.Flags()
	f.IntVar(&b.Callers, "callers", 16, "number of concurrent callers")
	f.IntVar(&b.Count, "count", 5000, "number of files")
	unitflag.Size(f, &b.Size, "size", 1024, "size of each file")
	f.IntVar(&b.Dirs, "dirs", 0, "number of directories for the files (default 64, 1 with --dir)")
	f.Int64Var(&b.StreamMiB, "stream", 0, "size of each large file in MiB, 0 for none")
	f.IntVar(&b.Streams, "streams", 1, "number of concurrent large files")
	f.IntVar(&b.RandomReads, "random", 2000, "number of random reads of the large files")
	f.StringVar(&b.Dir, "dir", "", "benchmark this directory through the operating system")
	f.StringVar(&b.Keep, "keep", "", "create a directory with this name and keep it afterwards")
	f.StringVar(&b.Reuse, "reuse", "", "reuse a directory left by --keep; requires --only")
	unitflag.Duration(f, &b.Limit, "limit", 0, "time limit for each operation type, 0 for none")
	f.BoolVar(&b.Cold, "cold", false, "drop the machine's page cache before read and random (root)")
	f.BoolVar(&b.Sync, "fsync", false, "with --dir: fsync large files before close")
	f.StringVar(&pids, "pids", "", "ids of processes whose CPU time is included")
	f.StringSliceVar(&b.Only, "only", nil, "run only these operations: "+load.Actions)
	return cmd
}

// checkBenchFlags also fills in the default of --dirs.
func checkBenchFlags(b *load.Config) error {
	if b.Callers < 1 || b.Count < 1 || b.Streams < 1 || b.RandomReads < 1 {
		return errors.New("--callers, --count, --streams and --random must be positive")
	}
	if b.StreamMiB < 0 || b.Dirs < 0 || b.Limit < 0 {
		return errors.New("--stream, --dirs and --limit must not be negative")
	}
	for _, name := range b.Only {
		if !slices.Contains(strings.Split(load.Actions, ", "), name) {
			return fmt.Errorf("--only %s: must be some of %s", name, load.Actions)
		}
		if b.StreamMiB == 0 && slices.Contains([]string{"write", "read", "reread", "random"}, name) {
			return fmt.Errorf("--only %s needs --stream", name)
		}
	}
	if b.Cold && b.StreamMiB == 0 {
		return errors.New("--cold needs --stream")
	}
	if b.Reuse != "" && (b.Keep != "" || len(b.Only) == 0) {
		return errors.New("--reuse needs --only and excludes --keep")
	}
	if b.Dirs == 0 {
		if b.Dirs = 64; b.Dir != "" {
			b.Dirs = 1
		}
	}
	return nil
}

// runBenchmark prints each result as it comes, or all of them as JSON at the end.
func runBenchmark(ctx context.Context, o *cli.Options, b load.Config) error {
	results := []load.Result{}
	b.Connect = o.Open
	b.LeftBehind = func(err error) { o.Say("the folder of this run stays: %v", err) }
	b.Measured = func(r load.Result) {
		results = append(results, r)
		if !o.JSON() {
			fmt.Fprintf(cli.Stdout, "%-8s %4d callers  %8.0f /s   p50 %7.2f ms   p99 %7.2f ms   CPU %6.3f ms each\n",
				r.Action, r.Callers, r.Rate, r.P50, r.P99, r.CPU)
		}
	}
	if err := load.Run(ctx, b); err != nil || !o.JSON() {
		return err
	}
	return cli.PrintJSON(results)
}
