package storecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy"
	"eggsfs/internal/maintenance/storecopy/rclone"
)

// storeCheckpointEvery bounds the work that an interrupted run repeats. A checkpoint costs four calls of rclone.
const storeCheckpointEvery = time.Minute

func storeCopyCommand(o *cli.Options) *cobra.Command {
	job := storecopy.Job{CheckpointEvery: storeCheckpointEvery, Transfers: rclone.Transfers()}
	var stateDir string
	cmd := &cobra.Command{
		Use: "copy DIR STORE --job NAME", Short: "upload what has changed", Args: cli.Args(cobra.ExactArgs(2)),
		Long: `copy creates a snapshot of DIR, and uploads its difference from the last one that was copied.
A file that cannot be read or uploaded keeps its last copy, is listed, and is tried again by the
next run. Until a run has uploaded everything, the store restores to the former snapshot.

An rclone that makes no progress for three times RCLONE_TIMEOUT (default 5m) is ended. The
cluster's status warns after such a run, or after three failed runs in a row.`,
		Example: "  eggs store copy /data store:backups/data --job data",
		PreRunE: func(*cobra.Command, []string) error {
			if !regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$`).MatchString(job.Name) {
				return cli.Usage(errors.New("--job needs a name of up to 64 letters, digits, '_' and '-'"))
			}
			if job.BatchFiles < 1 {
				return cli.Usage(errors.New("--batch-files must be at least 1"))
			}
			if stateDir == "" {
				stateDir = "/var/lib/eggs-rclone/" + job.Name
			}
			return nil
		},
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			if err := describeStoreSource(ctx, c, a[0], &job); err != nil {
				return err
			}
			return copyToStore(ctx, o, job, a[1], stateDir)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&job.Name, "job", "", "the `NAME` of the job, which its snapshots have in theirs")
	f.StringVar(&job.Host, "host", "", "the `NAME` of this machine in the record (default: its host name)")
	f.StringVar(&stateDir, "state-dir", "", "`DIR` for the lock and temporary files (default /var/lib/eggs-rclone/JOB)")
	f.IntVar(&job.BatchFiles, "batch-files", storecopy.DefaultBatchFiles, "files per call of rclone")
	f.BoolVar(&job.CrossVolumes, "cross-volumes", false, "also copy the volumes below DIR")
	f.BoolVar(&job.AllowDeletes, "allow-deletes", false, "continue if more than half of the files would be deleted")
	f.BoolVar(&job.DropLastCopies, "drop-last-copies", false,
		"delete objects although one may be the last copy of a file that has failed")
	f.BoolVar(&job.Resync, "resync", false, "use no base: compare every file with its object, and delete all others")
	f.BoolVar(&job.TakeOver, "take-over", false, "continue a copy that another machine has made")
	return cmd
}

// describeStoreSource fills in what identifies the source of a job.
func describeStoreSource(ctx context.Context, c *client.Client, dir string, job *storecopy.Job) (err error) {
	job.Cluster, job.Source = c, path.Clean(dir)
	if job.Root, err = cli.ExistingDir(ctx, c, dir); err != nil {
		return err
	}
	if job.Host == "" {
		if job.Host, err = os.Hostname(); err != nil {
			return err
		}
	}
	if c.Root() != eggs.Root { // a confined key may not ask
		return nil
	}
	status, err := c.ClusterStatus(ctx)
	if err == nil {
		job.ClusterID = status.Cluster.String()
	}
	return err
}

func copyToStore(ctx context.Context, o *cli.Options, job storecopy.Job, remote, stateDir string) (err error) {
	defer syscall.Umask(syscall.Umask(0o077)) // a store that is a directory gets every user's files
	lock, err := lockStoreJob(job.Name, stateDir)
	if err != nil {
		return err
	}
	defer lock.Close()
	failures := &failedRuns{file: filepath.Join(stateDir, failedRunsName)}
	failures.mark = func(ctx context.Context, failing bool) {
		if err := job.MarkFailing(ctx, failing); err != nil {
			o.Say("the cluster's warning about failed runs could not be updated: %s", display.ErrorText(err))
		}
	}
	failures.begin(ctx)
	defer func() { failures.end(ctx, err) }()
	plan := filepath.Join(stateDir, "plan")
	if err := preparePlanDir(plan); err != nil {
		return fmt.Errorf("prepare the state directory: %w", err)
	}
	job.DeletionsFile = filepath.Join(plan, deletionsName)
	job.Say = func(message string) { o.Say("%s", display.Line(message)) }
	cfg := rclone.Config{Remote: remote, Temp: plan, Lock: lock, Writes: true, Hung: func() { failures.noteHang(ctx) }}
	return withStore(ctx, o, cfg, func(s storecopy.Options) error {
		s.BatchFiles = job.BatchFiles
		job.Options = s
		record, err := storecopy.Copy(ctx, job)
		if err == nil && o.JSON() {
			err = cli.PrintJSONLine(record)
		}
		if err == nil && record.Exceptions > 0 {
			err = cli.Partly(fmt.Errorf("%s could not be copied: see %s/exceptions.txt. The next run tries again",
				display.Count(record.Exceptions, "file"), s.Store))
		}
		return err
	})
}

// deletionsName is the file that lists what a refused run would delete.
const deletionsName = "deleted"

// preparePlanDir creates the directory of a job's temporary files, and removes what earlier runs have left. Other
// entries stay, since the user chooses the state directory.
func preparePlanDir(plan string) error {
	if err := os.MkdirAll(plan, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(plan)
	tempName := regexp.MustCompile(`^` + storeTempPrefix + `[0-9]+$`)
	for _, e := range entries {
		isTemp := e.IsDir() && tempName.MatchString(e.Name())
		isDeletions := e.Type().IsRegular() && e.Name() == deletionsName
		if isTemp || isDeletions {
			err = errors.Join(err, os.RemoveAll(filepath.Join(plan, e.Name())))
		}
	}
	return err
}

func lockStoreJob(name, stateDir string) (*os.File, error) {
	if err := os.MkdirAll(stateDir, 0o700); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(stateDir, "lock"), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		return lock, nil
	}
	lock.Close()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("another run of %s is in progress", name)
	}
	return nil, &os.PathError{Op: "lock", Path: lock.Name(), Err: err}
}
