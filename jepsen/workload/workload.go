// Package workload has the loads that clients put on a cluster while faults are injected. Each workload records a
// history, and names the checks that judge it. It asserts nothing itself, and goes on after every error.
package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

// Time limits.
const (
	opLimit    = 25 * time.Second // of one operation: longer than a client waits through a failover
	checkLimit = 20 * time.Second // of the check of one directory
)

// Env is what a workload works with.
type Env struct {
	Clients  []*client.Client
	Mounts   []string // mount points
	MountIO  []string // command that runs ServeMount on its standard input and output
	Recorder *history.Recorder
	Seed     uint64
	Base     eggs.InodeID      // a directory of its own
	Path     string            // of Base
	Out      string            // folder for pictures and ledgers
	Web      []string          // HTTP addresses of the nodes
	HTTP     http.RoundTripper // how they are reached; nil: by the network of the machine
	// Keep sets how long deleted files below a path are kept.
	Keep func(ctx context.Context, path string, keep time.Duration) error
	// Set sets a policy of a path, as eggs policy set does.
	Set  func(ctx context.Context, path, policy string) error
	Pace time.Duration
	// Purge runs eggs gc --now on a path. It is no error that named snapshots retain something there.
	Purge func(ctx context.Context, path string) error
	// StoppedSince reports whether one of Mounts has been shut down by SIGTERM since t.
	StoppedSince func(mount int, t time.Time) bool

	// WriteBehind says that a mount has write-behind. A file is then safe after fsync(2), or when another mount has
	// seen it.
	WriteBehind bool
	// WritesBehind reports whether one of Mounts has write-behind.
	WritesBehind func(mount int) bool
	// Releasing is passed, by mount, before a program releases a lock or closes a file. A fault may hold it.
	Releasing []sync.RWMutex
	// StartGateway starts an S3 gateway whose buckets are the directories in the root. It runs until the run ends.
	StartGateway func(ctx context.Context) (S3, error)
	// Faults are the run's faults as the checkers need them. They are set before Final.
	Faults []history.Event

	// Spacing lengthens the pauses, so that all workers together take a turn at most that often on average.
	Spacing time.Duration
	// Ledger limits and keeps the files of the workloads files and blocks, which then remove none. It may be nil.
	Ledger Ledger

	token atomic.Uint64
}

// Ledger keeps account of written files.
type Ledger interface {
	// Reserve reports whether a file of that many bytes may be written now.
	Reserve(size int) bool
	// Add records a write that was acknowledged, or whose outcome is unknown.
	Add(path string, write history.Event)
}

// Workload is one kind of load and its checks.
type Workload interface {
	// Name is what the command line and the history call it.
	Name() string
	// Setup makes what Run needs. There is no fault yet.
	Setup(ctx context.Context, e *Env) error
	// Run works until ctx is done, and returns when its last operation has ended.
	Run(ctx context.Context, e *Env)
	// Final records the final state. All faults are healed.
	Final(ctx context.Context, e *Env) error
	// Check judges this workload's events.
	Check(events []history.Event, out string) []check.Verdict
}

// All are the workloads that a run has by default, in the order of the help.
func All() []Workload {
	return []Workload{
		&names{}, &links{}, &tree{}, &files{}, &bank{}, &ledger{}, &blocks{}, &undelete{}, &replicas{}, &changes{},
	}
}

// Known are the workloads of All, datasets, copies, hardlinks, snapshots, streams, and those of Sharing.
func Known() []Workload {
	others := []Workload{
		&datasets{}, &copies{}, &hardLinks{}, &snapshots{name: "snapshots"}, &streams{},
	}
	return slices.Concat(All(), others, Sharing())
}

// Shares reports whether a workload is one of Sharing.
func Shares(name string) bool {
	return slices.ContainsFunc(Sharing(), func(w Workload) bool { return w.Name() == name })
}

// About is a line of help for each workload.
var About = map[string]string{
	"names":    "create, replace, rename, unlink, look up and list few names: linearizable by directory",
	"links":    "symlinks made, renamed, removed and read through all mounts: linearizable by directory",
	"tree":     "mkdir, rmdir and moves: one tree, nothing lost; a moving file always has a name",
	"files":    "files by library and mounts: acknowledged ones are whole, none half-written or seen early",
	"bank":     "files moved between directories by racing clients: none lost, none doubled",
	"ledger":   "small files, each written to a client's fsynced ledger once acknowledged",
	"blocks":   "larger files, read back at random, some removed: never a wrong byte",
	"undelete": "files removed and brought back: gone, and there again with all their bytes",
	"replicas": "state hashes of replicas at the same entry are the same",
	"changes":  "files that mounts append to and change in place: no line lost or torn, each version whole",
	"datasets": "runs of files of 16 KiB to 4 MiB are written, read, moved and removed: none lost or torn",
	"copies":   "copies and versions that share spans, whose sources are collected: never a wrong byte",

	"hardlinks": "files changed through all their names, and link(2) as a lock: one file, the right count",
	"snapshots": "named snapshots of running SQLite databases and git repositories: one instant, intact, unchanged",
	"streams":   "files that fill limited links: progress, no failed call, full redundancy as written",

	"sqlite":   "SQLite transfers and integrity checks on every mount: no commit lost, no damage",
	"wal":      "the same in WAL mode",
	"filelock": "a counter under a lock of Python's filelock: one holder, no update lost",
	"flock":    "a counter that is changed in place under flock(2): one holder, no update lost",
	"excl":     "a counter under a lock file made with O_EXCL: one winner, no update lost",
	"git":      "concurrent pushes to one bare repository: no accepted push lost",
	"ranks":    "each mount writes its part of one file: no part lost",
	"tail":     "tail -f of job > out on another mount: every line once, in order, and soon",
	"quota":    "logs at a full quota: write(2) refuses a line, or it is kept",
	"rmdir":    "jobs write into directories that other mounts try to remove: no result lost",
	"prune":    "jobs write into directories whose last object an S3 client deletes: no result lost",

	"slots":     "overlapping writes and reads of one open file, without locks: in the order of their calls",
	"overwrite": "all mounts replace one write-once file: it is whole, and the last to begin wins",
}

// record runs one operation and records it. f adds the answer to the event.
func (e *Env) record(ev history.Event, f func(ctx context.Context, ev *history.Event) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), opLimit)
	defer cancel()
	ev.Begin = e.Recorder.Begin(ev.Workload)
	err := f(ctx, &ev)
	classify(&ev, err)
	e.Recorder.End(ev)
	return err
}

// classify sets the outcome. It is unknown unless the operation surely had no effect.
func classify(ev *history.Event, err error) {
	if err == nil {
		ev.Outcome = history.OK
		return
	}
	kind := eggs.KindOf(err)
	ev.Err, ev.Kind = err.Error(), kind.String()
	switch kind {
	case eggs.Other, eggs.Indeterminate, eggs.IO, eggs.Canceled:
		ev.Outcome = history.Unknown
	default:
		ev.Outcome = history.Fail
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) && kind != eggs.Timeout {
		ev.Outcome = history.Unknown
	}
}

// workers runs n processes until ctx is done. Each call of f is one operation or a few.
func (e *Env) workers(ctx context.Context, n int, f func(p int, c *client.Client, rng *rand.Rand)) {
	pace := max(e.Pace, time.Duration(n)*e.Spacing)
	var wg sync.WaitGroup
	for p := range n {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(e.Seed, uint64(p)))
			for ctx.Err() == nil {
				f(p, e.Clients[p%len(e.Clients)], rng)
				if pace > 0 {
					backoff.Sleep(ctx, time.Duration(rng.Int64N(int64(2*pace))))
				}
			}
		})
	}
	wg.Wait()
}

// OwnedByCaller returns the options of a directory that this process may change through a mount.
func OwnedByCaller(mode uint32) client.CreateOptions {
	return client.CreateOptions{Mode: mode, UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), NoInherit: true}
}

// mkdir makes a directory. It retries until ctx is done.
func (e *Env) mkdir(ctx context.Context, c *client.Client, dir eggs.InodeID, name string) (eggs.InodeID, error) {
	for {
		a, err := c.Mkdir(ctx, dir, name, OwnedByCaller(0o755))
		if err == nil {
			return a.ID, nil
		}
		if eggs.KindOf(err) == eggs.Exist { // an earlier attempt made it, and its answer was lost
			if entry, lerr := c.Lookup(ctx, dir, name); lerr == nil {
				return entry.Target, nil
			}
		}
		if ctx.Err() != nil {
			return 0, err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// folders makes n directories, named 0, 1, ….
func (e *Env) folders(ctx context.Context, n int) ([]eggs.InodeID, error) {
	ids := make([]eggs.InodeID, n)
	errs := make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { ids[i], errs[i] = e.mkdir(ctx, e.Clients[0], e.Base, fmt.Sprint(i)) })
	}
	wg.Wait()
	return ids, errors.Join(errs...)
}

// list lists a whole directory. It retries until ctx is done, unless the directory is gone.
func list(ctx context.Context, c *client.Client, dir eggs.InodeID) (all []client.Entry, owner eggs.InodeID, err error) {
	for {
		all = all[:0]
		for after, end := uint64(0), false; !end && err == nil; {
			var some []client.Entry
			some, owner, end, err = c.ReadDir(ctx, dir, after, 1000, true)
			for _, x := range some {
				after = x.Cursor
			}
			all = append(all, some...)
		}
		if err == nil || ctx.Err() != nil || eggs.KindOf(err) == eggs.NotExist {
			return all, owner, err
		}
		time.Sleep(100 * time.Millisecond)
		err = nil
	}
}

// join is the path of a name in the n-th folder of the workload.
func (e *Env) join(n int, name string) string { return path.Join(e.Path, fmt.Sprint(n), name) }
