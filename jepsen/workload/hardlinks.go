package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	hardLinkDirs = 4                     // the even ones are write-once, the odd ones changeable
	lockHold     = 10 * time.Millisecond // at least, between link(2) and unlink(2) of a lock
	sweepLimit   = time.Minute           // until the collector has dropped the links that dead clients have ended
)

// hardLinks works on a few files at a time through all their names and all mounts, and uses link(2) as a lock. Its
// directories retain no snapshots, so a count that is too low soon loses content.
type hardLinks struct {
	dirs []eggs.InodeID
	pool linkPool
	lock atomic.Uint64 // number of the lock in use. It advances when a lock may have been left behind
}

// linker is one worker of hardLinks.
type linker struct {
	*hardLinks
	e        *Env
	p, mount int
	proc     *mountProcess
}

func (*hardLinks) Name() string { return "hardlinks" }

func (w *hardLinks) Setup(ctx context.Context, e *Env) (err error) {
	if len(e.Mounts) == 0 {
		return errors.New("it needs a mount")
	}
	if err := e.Keep(ctx, e.Path, 0); err != nil {
		return err
	}
	w.dirs, err = e.folders(ctx, hardLinkDirs)
	for d := 1; d < hardLinkDirs && err == nil; d += 2 {
		err = e.Set(ctx, e.join(d, ""), "files=changeable")
	}
	return err
}

func (w *hardLinks) Run(ctx context.Context, e *Env) {
	var mounts []int // by worker
	for m := range e.Mounts {
		// Write-behind reports a loss to one fsync(2), which must be that of the program that has made the change.
		if mounts = append(mounts, m); !e.WritesBehind(m) {
			mounts = append(mounts, m)
		}
	}
	procs, ok := startMounts(e, w.Name(), len(mounts))
	defer stopMounts(procs)
	if !ok {
		return
	}
	e.workers(ctx, len(procs), func(p int, _ *client.Client, rng *rand.Rand) {
		k := linker{hardLinks: w, e: e, p: p, mount: mounts[p], proc: procs[p]}
		if rng.IntN(14) == 0 {
			k.tryLock(rng)
		} else if op, ok := w.pool.claim(rng); ok {
			w.pool.release(op, k.do(op.Event).Outcome)
		}
	})
}

// do performs an operation of check.HardLinks, and records it. On a mount with write-behind it ends
// with fsync(2).
func (k *linker) do(ev history.Event) history.Event {
	q := request{
		Call: ev.Op, Path: filepath.Join(k.e.Mounts[k.mount], k.e.Path), Name: ev.Name, To: ev.To, Lines: ev.Lines,
		Mode: uint32(ev.Value), Sync: k.e.WritesBehind(k.mount),
	}
	switch ev.Op {
	case "create":
		q.Call, q.Flags = "write", os.O_CREATE|os.O_TRUNC
	case "overwrite":
		q.Call, q.Flags = "write", os.O_TRUNC
	case "append":
		q.Call, q.Flags = "write", os.O_APPEND
	case "read", "final":
		q.Call, q.Sync = "read", false
	}
	ev.Workload, ev.Process, ev.Other, ev.Outcome = k.Name(), k.p, uint64(k.mount+1), history.OK
	ev.Begin = k.e.Recorder.Begin(ev.Workload)
	a, err := k.proc.ask(q)
	switch {
	case a.Absent:
		ev.Outcome, ev.Err = history.Fail, a.Err
	case err != nil:
		ev.Outcome, ev.Err, ev.Kind = history.Unknown, err.Error(), unix.ErrnoName(syscall.Errno(a.Errno))
		if a.Refused {
			ev.Outcome = history.Fail
		}
	case q.Call == "read":
		ev.List, ev.Lines, ev.Damage, ev.Size, ev.Sum, ev.Flag = a.Stat, a.Lines, a.Damage, a.Size, a.Sum, a.Changed
	}
	k.e.Recorder.End(ev)
	return ev
}

// tryLock takes and releases a lock as programs on NFS do: it links a file of its own to the lock's name, and looks at
// that file's link count.
func (k *linker) tryLock(rng *rand.Rand) {
	n, id := k.lock.Load(), k.pool.record(0)
	lock, claim := fmt.Sprintf("%d/lock%d", n%hardLinkDirs, n), fmt.Sprintf("%d/claim%d", rng.IntN(hardLinkDirs), id)
	do := func(op, name, to string) history.Event {
		ev := history.Event{Op: op, Key: claim, Name: name, To: to}
		if op == "create" {
			ev.Lines, ev.Flag = []uint64{id}, check.InChangeableDir(name)
		}
		return k.do(ev)
	}
	if do("create", claim, "").Outcome != history.OK {
		return
	}
	locked := do("link", claim, lock).Outcome
	do("read", claim, "")
	if locked == history.OK {
		time.Sleep(lockHold)
		do("read", lock, "")
	}
	if locked == history.Unknown || locked == history.OK && do("unlink", lock, "").Outcome != history.OK {
		k.lock.CompareAndSwap(n, n+1)
	}
	do("unlink", claim, "")
}

// Final waits for the collector, and reads every name through every mount.
func (w *hardLinks) Final(ctx context.Context, e *Env) error {
	for _, f := range e.Faults {
		f.Workload = w.Name()
		e.Recorder.Add(f)
	}
	names, settled, err := w.listNames(ctx, e.Clients[0])
	for end := time.Now().Add(sweepLimit); err == nil && !settled && time.Now().Before(end); {
		time.Sleep(250 * time.Millisecond)
		names, settled, err = w.listNames(ctx, e.Clients[0])
	}
	if err != nil {
		return err
	}
	procs, _ := startMounts(e, w.Name(), len(e.Mounts))
	defer stopMounts(procs)
	var wg sync.WaitGroup
	for m, proc := range procs {
		if e.WritesBehind(m) {
			e.Recorder.Add(history.Event{
				Workload: w.Name(), Op: "init", Name: check.WriteBehind, Other: uint64(m + 1), Outcome: history.OK,
			})
		}
		k := linker{hardLinks: w, e: e, mount: m, proc: proc}
		wg.Go(func() {
			for _, name := range names {
				k.do(history.Event{Op: "final", Name: name})
			}
		})
	}
	wg.Wait()
	return ctx.Err()
}

// listNames returns all names, and whether no file counts more links than it has names.
func (w *hardLinks) listNames(ctx context.Context, c *client.Client) (names []string, settled bool, err error) {
	found := map[eggs.InodeID]int{} // by anchor
	for d, dir := range w.dirs {
		entries, _, err := list(ctx, c, dir)
		if err != nil {
			return nil, false, err
		}
		for _, x := range entries {
			names = append(names, path.Join(fmt.Sprint(d), x.Name))
			found[x.Anchor]++
		}
	}
	delete(found, 0)
	for anchor, n := range found {
		// The checker reports a name without a file.
		if x, err := c.Lookup(ctx, anchor, eggs.AnchorName); err == nil && int(x.Attr.Links) > n {
			return names, false, nil
		}
	}
	return names, true, nil
}

func (w *hardLinks) Check(events []history.Event, _ string) []check.Verdict {
	return check.HardLinks(w.Name(), events)
}
