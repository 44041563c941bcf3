package mounts

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/mount/snapshots"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	steps         = 400 // of one run
	lateSteps     = 80  // follow them in TestModel: see lateOperations
	writeOnceDir  = "/once"
	changeableDir = "/changeable"
	clusterHost   = "127.0.0.1"
	callTimeout   = 5 * time.Second // longer than a mount waits for the leases of a stalled one
	settleTime    = 3 * time.Second // for leases to expire, and for late requests to take effect
)

// TestModel compares mounts with the reference model.
func TestModel(t *testing.T) {
	needs.Time(t)
	found := []uint64{
		10, 19, 209, 1021, 1031, 2011, 2013, 2014, 2053, 2098, 2111, 2120, 3002, 43022, 50088, 159045, 276460, 280980,
		288420, 500066, 600028, 600294, 700020, 776929, 779269, 799150, 851472, 880071, 900027,
	}
	for s := range seed.Runs(t, 3, found...) {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			history, err := run(t, s)
			saveRecord(t, fmt.Sprint(s), history)
			if err != nil {
				t.Errorf("%s\n%v\nto repeat: make sim SUITE=mounts SEED=%d", history, err, s)
			}
		})
	}
}

// mount is one machine.
type mount struct {
	*kernel
	host        string
	client      *client.Client
	finder      *snapshots.Finder
	writeBehind bool
	stalled     bool
	streams     bool // it keeps no file in memory, and most writes in place wait for a checkpoint
}

// world is one run: a cluster, its mounts and the model.
type world struct {
	model
	t        *testing.T
	rng      *rand.Rand
	net      *memnet.Network
	cluster  *memcluster.World
	observer *client.Client // has no cache, and no faults
	mounts   []*mount
	stopping sync.WaitGroup
	history  *log.Logger           // operations, and the warnings of the mounts
	serial   int                   // makes hosts, processes and written bytes unique
	top      string                // the tree that most operations use
	dirIDs   map[eggs.InodeID]bool // all directories that have existed
	named    [2]map[string]string  // what the snapshots of snapshotNames show, by path
	made     int                   // snapshots
	recorded requests              // see recordRequests
}

// mismatch is the panic that ends a run.
type mismatch struct{ error }

// run returns the first difference between the mounts and the model, and the operations that led to it.
func run(t *testing.T, s uint64) (history string, err error) {
	var text strings.Builder
	bubble.Run(t, func(t *testing.T) {
		t.Cleanup(capacity.Minimize()) // the scenarios have full caches
		w := newWorld(t, s, &text)
		useLimits(t, w.observer, s)
		defer func() {
			w.history.SetOutput(io.Discard)
			w.cluster.Calm()
			for _, m := range w.mounts {
				w.stop(m)
			}
			w.stopping.Wait()
			if p := recover(); p != nil {
				m, ok := p.(mismatch)
				if err = m; !ok {
					t.Log(text.String())
					panic(p)
				}
			}
		}()
		w.generate()
	})
	return text.String(), err
}

func newWorld(t *testing.T, s uint64, history io.Writer) *world {
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(s, 0)), net: memnet.New(s), history: log.New(history, "", 0),
		top: changeableDir, dirIDs: map[eggs.InodeID]bool{},
		dirs: map[string]bool{writeOnceDir: true, changeableDir: true}, files: map[string]*file{},
		earlier: map[*mount]map[string][]*file{}, kept: map[string]bool{},
	}
	w.cluster = memcluster.New(t, memcluster.Config{Network: w.net.Host(clusterHost)})
	w.observer = w.cluster.Client()
	useBlocks(t, w.observer, s)
	memcluster.Mkdir(t, w.observer, eggs.Root, path.Base(writeOnceDir))
	dir := memcluster.Mkdir(t, w.observer, eggs.Root, path.Base(changeableDir))
	policy := &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}
	if err := w.observer.SetPolicy(t.Context(), dir, policy, 0); err != nil {
		t.Fatal(err)
	}
	for range 2 + w.rng.IntN(2) {
		w.mounts = append(w.mounts, w.start())
	}
	return w
}

// useBlocks stores even tiny files in blocks for odd seeds, so that write-behind has to upload them.
func useBlocks(t *testing.T, c *client.Client, seed uint64) {
	if seed%2 == 0 {
		return
	}
	policy := &wire.Policies{Inline: &wire.InlinePolicy{MaxSize: 1}}
	if err := c.SetPolicy(t.Context(), eggs.Root, policy, 0); err != nil {
		t.Fatal(err)
	}
}

func (w *world) next() int {
	w.serial++
	return w.serial
}

func (w *world) start() *mount { return w.startFor(nil) }

// startFor starts a mount for the threads of an NFS server, unless they are nil.
func (w *world) startFor(server vfs.Processes) *mount {
	n, begun := w.next(), time.Now()
	m := &mount{
		kernel: &kernel{lookups: map[eggs.InodeID]uint64{}, sizes: map[eggs.InodeID]int64{}},
		host:   fmt.Sprintf("10.0.%d.%d", n/256, n%256), writeBehind: w.chance(2) && server == nil,
	}
	timeout := callTimeout
	if server != nil {
		timeout = time.Hour
	}
	logger := slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
	m.client = w.cluster.ClientWith(client.Options{
		Network: w.net.Host(m.host), Lease: true, WriteBehind: m.writeBehind, Timeout: timeout, Logger: logger,
		Clock: func() time.Duration { return time.Since(begun) },
	})
	m.streams = n%2 == 0
	m.fs = vfs.New(vfs.Config{
		Backend: m.client, Kernel: m.kernel, Logger: logger, Root: eggs.Root,
		Processes:    cmp.Or[vfs.Processes](server, m.kernel),
		Limits:       spoolLimits(w.t, m.streams),
		PollInterval: 1000 * time.Hour, // a poll is an operation, so that the model knows its time
	})
	m.finder = snapshots.NewFinder(m.fs.Context(), snapshots.Config{
		Client: m.client, Root: eggs.Root, OnRemoved: func(snapshots.ID) {}, PollInterval: 1000 * time.Hour,
	})
	w.earlier[m] = map[string][]*file{}
	w.logf(m, "mount, write-behind %t", m.writeBehind)
	return m
}

// spoolLimits returns those of a mount. With streams it keeps no file in memory, so small files take the paths of large
// ones.
func spoolLimits(t *testing.T, streams bool) *spool.Limits {
	limits := &spool.Limits{FileMemory: 1 << 20, TotalMemory: 1 << 30, SpillDir: t.TempDir(), SpillMax: 1 << 30}
	if streams {
		limits.FileMemory, limits.SpillMax = 0, 4096
		limits.SlotBytes = 1 // one slot, so that the other streams have tails
	}
	return limits
}

// stop ends a mount as SIGKILL does. Closing a client sends its pending changes, so it is disconnected first.
func (w *world) stop(m *mount) {
	w.partition(m, true)
	w.net.Down(m.host)
	m.fs.Close()
	w.stopping.Go(func() { _ = m.client.Close() })
}

func (w *world) partition(m *mount, cut bool) {
	w.net.Set(m.host, clusterHost, memnet.Path{Cut: cut})
	w.net.Set(clusterHost, m.host, memnet.Path{Cut: cut})
}

// Write adds a line of a mount's log to the history.
func (w *world) Write(p []byte) (int, error) {
	w.history.Printf("\t\t%s", p)
	return len(p), nil
}

func (w *world) logf(m *mount, format string, args ...any) {
	w.history.Printf("%-10s %s", m.host, fmt.Sprintf(format, args...))
}

func (w *world) require(ok bool, format string, args ...any) {
	if !ok {
		panic(mismatch{fmt.Errorf(format, args...)})
	}
}

// expect compares the result of a call with that of the model.
func (w *world) expect(got, want error) {
	synctest.Wait()
	if o, ok := want.(optional); ok {
		if want = o.error; got == nil {
			return
		}
	}
	if got != nil {
		w.history.Printf("\t= %v", eggs.KindOf(got))
	}
	w.require((got == nil) == (want == nil) && eggs.KindOf(got) == eggs.KindOf(want), "got %v, want %v", got, want)
}

// isOutage reports whether a call has failed because the cluster did not answer.
func isOutage(err error) bool {
	return slices.Contains([]eggs.Kind{eggs.Timeout, eggs.Unavailable, eggs.Indeterminate}, eggs.KindOf(err))
}

// tree returns the cluster's entries by path. Reading them commits all write-behind of the mounts that it can reach.
func (w *world) tree() map[string]client.Entry {
	tree := map[string]client.Entry{}
	var walk func(string, eggs.InodeID)
	walk = func(p string, dir eggs.InodeID) {
		w.dirIDs[dir] = true
		entries, _, _, err := w.observer.ReadDir(w.t.Context(), dir, 0, 100, true)
		w.expect(err, nil)
		for _, e := range entries {
			if e.Anchor != 0 {
				e, err = w.observer.Lookup(w.t.Context(), dir, e.Name)
				w.expect(err, nil)
				e.Target, w.dirIDs[e.Anchor] = e.Attr.ID, true
			}
			if tree[path.Join(p, e.Name)] = e; e.Target.IsDir() {
				walk(path.Join(p, e.Name), e.Target)
			}
		}
	}
	walk("/", eggs.Root)
	return tree
}

func (w *world) content(id eggs.InodeID) string {
	r, err := w.observer.Open(w.t.Context(), id)
	w.expect(err, nil)
	defer r.Close()
	data, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	w.expect(err, nil)
	return string(data)
}

// checkTree compares all names and contents in the cluster with the model.
func (w *world) checkTree() {
	got, want := map[string]string{}, w.describe()
	for p, e := range w.tree() {
		if got[p] = "directory"; !e.Target.IsDir() {
			got[p] = fmt.Sprint(w.content(e.Target), " with links: ", max(e.Attr.Links, 1))
		}
	}
	w.require(maps.Equal(got, want), "the cluster has %q, want %q", got, want)
	for _, earlier := range w.earlier {
		clear(earlier)
	}
}

// describe returns the published files and the directories of the model, by path.
func (w *world) describe() map[string]string {
	want := map[string]string{}
	for p := range w.dirs {
		want[p] = "directory"
	}
	for p := range w.files {
		if home := w.homeOf(p); !isHome(p) {
			want[p] = fmt.Sprint(w.files[home].data, " with links: ", len(w.namesOf(home)))
		}
	}
	return want
}

// checkKept checks that replaced, removed and unfinished contents can be restored.
func (w *world) checkKept() {
	for dir := range w.dirIDs {
		for _, name := range append([]string{eggs.AnchorName}, names...) {
			versions, err := w.observer.Versions(w.t.Context(), dir, name)
			w.expect(err, optional{eggs.NotExist})
			for _, v := range versions {
				data := w.content(v.Target)
				delete(w.kept, data)
				w.keptParts = slices.DeleteFunc(w.keptParts, func(part string) bool { return strings.Contains(data, part) })
			}
		}
	}
	w.require(len(w.keptParts) == 0, "no version contains %q", w.keptParts)
	w.require(len(w.kept) == 0, "no version has the contents %q", slices.Sorted(maps.Keys(w.kept)))
}

// durable returns what a disconnected mount has left under the names that it changed with write-behind. Each must hold
// a whole file that it has held since the last fsync(2).
func (w *world) durable(m *mount) map[string]*file {
	tree, found := w.tree(), map[string]*file{}
	for p, earlier := range w.earlier[m] {
		e, exists := tree[p]
		data, candidates := "", append(earlier, w.files[p])
		if exists {
			data = w.content(e.Target)
		}
		candidates = slices.DeleteFunc(candidates, func(f *file) bool {
			if f != nil && (f.home != "") != (e.Anchor != 0) {
				return true
			} else if f != nil && f.home != "" {
				f = w.files[f.home]
			}
			return exists != (f != nil) || exists && (f.data != data || f.ino != 0 && f.ino != firstOf(e.Attr))
		})
		w.require(len(candidates) > 0, "%s has lost a durable change: exists %t, with %q", p, exists, data)
		i := slices.IndexFunc(candidates, func(f *file) bool { return f != nil && f.ino != 0 })
		found[p] = candidates[max(i, 0)]
	}
	return found
}

func firstOf(a *client.Attr) eggs.InodeID { return cmp.Or(a.First, a.ID) }

// changesTree reports whether a call has changed any name in the cluster.
func (w *world) changesTree(call func()) bool {
	before := w.tree()
	call()
	return !maps.EqualFunc(before, w.tree(), func(a, b client.Entry) bool { return a.Target == b.Target })
}

// duringOutage makes a call that gets no answers from the cluster, and then repairs the fault.
func (w *world) duringOutage(m *mount, call func() error) (err error) {
	switch w.rng.IntN(3) {
	case 0:
		w.logf(m, "  while the replies to changes are lost")
		w.cluster.Lose(wire.MethodShard, 1<<30)
		w.cluster.Lose(wire.MethodCdc, 1<<30)
		err = call()
		w.cluster.Calm()
	case 1:
		w.logf(m, "  during a partition; its requests arrive later")
		w.partition(m, true)
		err = call()
	case 2:
		w.logf(m, "  during a partition that ends with a reset of its connections")
		w.partition(m, true)
		err = call()
		w.net.Down(m.host)
	}
	w.partition(m, false)
	time.Sleep(settleTime)
	w.sync(m)
	w.expect(dropEndedLinks(w.t.Context(), shardsOf(w.cluster), w.observer), nil)
	return err
}

// change makes a call that changes names, and applies its effect to the model. Some calls meet an outage. One that
// fails for that reason has taken effect completely or not at all, and says so if it may have.
func (w *world) change(m *mount, mayFail bool, call, effect func() error) (failed bool) {
	if !mayFail || !w.chance(outageOneIn) {
		w.expect(call(), effect())
		return false
	}
	var err error
	w.syncAll()
	changed := w.changesTree(func() { err = w.duringOutage(m, call) })
	if !isOutage(err) {
		w.expect(err, effect())
	} else if w.history.Printf("\t= %v; took effect: %t", err, changed); changed {
		w.require(errors.Is(err, eggs.Indeterminate), "the error says that the call had no effect")
		w.expect(nil, effect())
	}
	w.checkTree()
	return isOutage(err)
}
