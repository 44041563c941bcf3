package workload

import (
	"context"
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	datasetWriters = 3  // of each client, which write one run together
	longestRun     = 16 // files that are written or read in a row
	setRuns        = 4  // after so many runs a client begins a new set
)

// setFolders are the directories of each set.
var setFolders = []string{"train", "val"}

// datasets writes runs of files of 16 KiB to 4 MiB, reads them in order and shuffled, moves them, and removes whole
// sets. The library and each mount have a reader and a team of writers. There is only one team on a mount, because
// write-behind reports a lost change only once.
type datasets struct {
	mu   sync.Mutex
	sets []*set // that exist, and that nobody has begun to remove
}

// set is a directory with setFolders.
type set struct {
	name  string
	users int           // runs that change it now
	files []datasetFile // that are durable, and that nobody has begun to move
}

// datasetFile is a file with the content bytesOf(content, size).
type datasetFile struct {
	path, content string
	size          int
}

// team is the state of one worker.
type team struct {
	*datasets
	e       *Env
	process int
	mount   int // from 1; 0: the library
	behind  bool
	volumes []volume
	home    *set // where most of its runs go: write-behind needs directories that other clients rarely use
	runs    int

	run    uint64     // the current one
	runMu  sync.Mutex // guards the fields below
	failed bool
	made   []datasetFile
}

func (*datasets) Name() string { return "datasets" }

func (*datasets) Setup(context.Context, *Env) error { return nil }

func datasetSize(rng *rand.Rand) int {
	least, x := 16<<10, rng.IntN(100)
	for _, percent := range []int{55, 88, 98} { // up to 64 KiB, 256 KiB, 1 MiB; the rest up to 4 MiB
		if x >= percent {
			least *= 4
		}
	}
	if rng.IntN(20) == 0 { // layouts change at powers of two
		return min(least<<(1+rng.IntN(2))+rng.IntN(3)-1, 4<<20)
	}
	return least + 1 + rng.IntN(3*least)
}

func (w *datasets) Run(ctx context.Context, e *Env) {
	procs, ok := startMounts(e, w.Name(), (datasetWriters+1)*len(e.Mounts))
	defer stopMounts(procs)
	if !ok {
		return
	}
	var teams []*team // the writers and the reader of each client in turn
	for mount := range len(e.Mounts) + 1 {
		volumes := make([]volume, datasetWriters+1)
		for i := range volumes {
			if mount == 0 {
				volumes[i] = libraryVolume(e.Clients[i%len(e.Clients)], e.Path)
			} else {
				volumes[i] = mountVolume(procs[(mount-1)*len(volumes)+i], filepath.Join(e.Mounts[mount-1], e.Path))
			}
		}
		for _, some := range [][]volume{volumes[:datasetWriters], volumes[datasetWriters:]} {
			teams = append(teams, &team{
				datasets: w, e: e, process: len(teams), mount: mount, volumes: some,
				behind: mount > 0 && e.WritesBehind(mount-1),
			})
		}
	}
	e.workers(ctx, len(teams), func(p int, _ *client.Client, rng *rand.Rand) {
		switch t := teams[p]; {
		case p%2 == 1:
			t.readFolder(rng)
		case t.behind: // twice, so that more faults find pending changes
			t.change(rng)
			t.change(rng)
		default:
			t.change(rng)
		}
	})
}

// change does one run. With write-behind it ends with a sync.
func (t *team) change(rng *rand.Rand) {
	t.run, t.failed, t.made = t.e.token.Add(1), false, nil
	if t.behind {
		if _, err := t.volumes[0](context.Background(), request{Op: "hold"}); err != nil {
			return
		}
	}
	to := t.useSet(rng)
	if to != nil {
		defer t.release(to)
		folder := path.Join(to.name, setFolders[rng.IntN(len(setFolders))])
		switch x := rng.IntN(100); {
		case x < 25:
			from, files := t.take(rng)
			defer t.release(from)
			t.move(rng, files, folder)
		case x < 37:
			t.removeSet(rng)
		default:
			t.writeRun(rng, folder)
		}
	}
	if t.behind {
		t.do(0, history.Event{Op: "sync"}, request{})
	}
	if to != nil && (!t.behind || !t.failed) {
		t.mu.Lock()
		defer t.mu.Unlock()
		to.files = append(to.files, t.made...)
	}
}

// do does one change of the current run through a writer, and records it.
func (t *team) do(writer int, ev history.Event, q request) bool {
	ev.Workload, ev.Process, ev.Other, ev.Value, ev.Flag = t.Name(), t.process, uint64(t.mount), t.run, t.behind
	q.Op, q.Path, q.To = ev.Op, ev.Name, ev.To
	err := t.e.record(ev, func(ctx context.Context, _ *history.Event) error {
		_, err := t.volumes[writer](ctx, q)
		return err
	})
	t.runMu.Lock()
	defer t.runMu.Unlock()
	t.failed = t.failed || err != nil
	return err == nil
}

// create does a write or a rename that results in the file f.
func (t *team) create(writer int, ev history.Event, f datasetFile, flags int) bool {
	ev.Size, ev.Sum = int64(f.size), crc64.Checksum(bytesOf(f.content, f.size), table)
	synced := !t.behind && f.size%4 == 0 // with write-behind, only the sync that ends a run may report a loss
	if !t.do(writer, ev, request{Name: f.content, Size: f.size, Flags: flags, Sync: synced}) {
		return false
	}
	t.runMu.Lock()
	defer t.runMu.Unlock()
	t.made = append(t.made, f)
	return true
}

func (t *team) newPath(folder string) string {
	return fmt.Sprintf("%s/%06d.jpg", folder, t.e.token.Add(1))
}

// writeRun has one or more writers write files into a directory. They read some of them back at once.
func (t *team) writeRun(rng *rand.Rand, folder string) {
	writers, flags := 1+rng.IntN(datasetWriters), []int{os.O_TRUNC, os.O_EXCL}[rng.IntN(2)]
	var wg sync.WaitGroup
	for writer := range writers {
		rng := rand.New(rand.NewPCG(rng.Uint64(), 0))
		wg.Go(func() {
			for range 1 + rng.IntN(longestRun/writers) {
				name := t.newPath(folder)
				f := datasetFile{name, name, datasetSize(rng)}
				if !t.create(writer, history.Event{Op: "write", Name: name}, f, flags) {
					return
				}
				if rng.IntN(6) == 0 {
					t.read(writer, "read", name)
				}
			}
		})
	}
	wg.Wait()
}

// move renames files, or copies them and removes the source without a sync in between.
func (t *team) move(rng *rand.Rand, files []datasetFile, folder string) {
	for _, f := range files {
		from := f.path
		f.path = t.newPath(folder)
		if rng.IntN(3) == 0 {
			t.create(0, history.Event{Op: "rename", Name: from, To: f.path}, f, 0)
		} else if t.read(0, "read", from) && t.create(0, history.Event{Op: "write", Name: f.path}, f, os.O_EXCL) {
			t.do(0, history.Event{Op: "unlink", Name: from, To: f.path}, request{})
		}
	}
}

// removeSet removes a set that no run uses. Readers may be in it.
func (t *team) removeSet(rng *rand.Rand) {
	t.mu.Lock()
	i := rng.IntN(len(t.sets))
	s := t.sets[i]
	unused := s.users == 0
	if unused {
		t.sets = slices.Delete(t.sets, i, i+1)
	}
	t.mu.Unlock()
	if unused {
		t.do(0, history.Event{Op: "rmtree", Name: s.name}, request{})
	}
}

// useSet returns the set for a run, which the caller must release, or nil if a new one could not be made.
func (t *team) useSet(rng *rand.Rand) *set {
	t.mu.Lock()
	s := t.home
	if t.runs++; t.runs%setRuns == 0 || !slices.Contains(t.sets, s) {
		s = nil
	} else if rng.IntN(5) == 0 {
		s = t.sets[len(t.sets)-1] // probably another client's home
	}
	if s != nil {
		s.users++
	}
	t.mu.Unlock()
	if s != nil {
		return s
	}
	s = &set{name: fmt.Sprint(t.e.token.Add(1)), users: 1}
	for _, folder := range append([]string{"."}, setFolders...) {
		if !t.do(0, history.Event{Op: "mkdir", Name: path.Join(s.name, folder)}, request{}) {
			return nil
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sets, t.home = append(t.sets, s), s
	return s
}

// take returns a set, which the caller must release, and some of its files, which nobody else will move.
func (t *team) take(rng *rand.Rand) (*set, []datasetFile) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sets[rng.IntN(len(t.sets))]
	if rng.IntN(2) == 0 && slices.Contains(t.sets, t.home) {
		s = t.home
	}
	n := min(len(s.files), 1+rng.IntN(longestRun/2))
	files := slices.Clone(s.files[:n])
	s.files = s.files[n:]
	s.users++
	return s, files
}

func (w *datasets) release(s *set) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s.users--
}

// readFolder lists a directory, and reads files of it: in the order of the listing, by name, or shuffled.
func (t *team) readFolder(rng *rand.Rand) {
	t.mu.Lock()
	if len(t.sets) == 0 {
		t.mu.Unlock()
		return
	}
	folder := path.Join(t.sets[rng.IntN(len(t.sets))].name, setFolders[rng.IntN(len(setFolders))])
	t.mu.Unlock()
	names := t.list(folder)
	switch rng.IntN(3) {
	case 0:
		slices.Sort(names)
	case 1:
		rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	}
	names = names[rng.IntN(max(1, len(names)-longestRun+1)):]
	for _, name := range names[:min(len(names), longestRun)] {
		if !t.read(0, "read", path.Join(folder, name)) {
			return
		}
	}
}

func (t *team) list(folder string) (names []string) {
	ev := history.Event{Workload: t.Name(), Process: t.process, Op: "list", Key: folder, Other: uint64(t.mount)}
	_ = t.e.record(ev, func(ctx context.Context, ev *history.Event) error {
		a, err := t.volumes[0](ctx, request{Op: "list", Path: folder})
		names, ev.List = a.Names, map[string]uint64{}
		for _, name := range names {
			ev.List[name] = 0
		}
		return err
	})
	return names
}

func (t *team) read(reader int, op, name string) bool {
	ev := history.Event{Workload: t.Name(), Process: t.process, Op: op, Name: name, Other: uint64(t.mount)}
	err := t.e.record(ev, func(ctx context.Context, ev *history.Event) error {
		a, err := t.volumes[reader](ctx, request{Op: "read", Path: name})
		ev.Size, ev.Sum = a.Size, a.Sum
		return err
	})
	return err == nil
}

// Final lists every directory, and reads every name that a file may have had.
func (w *datasets) Final(ctx context.Context, e *Env) error {
	for _, f := range e.Faults {
		f.Workload = w.Name()
		e.Recorder.Add(f)
	}
	t := &team{datasets: w, e: e, process: 1000}
	for _, c := range e.Clients {
		t.volumes = append(t.volumes, libraryVolume(c, e.Path))
	}
	var names []string
	for _, ev := range history.Of(e.Recorder.Events(), w.Name()) {
		switch {
		case ev.Op == "mkdir" && path.Dir(ev.Name) != ".":
			t.list(ev.Name)
		case ev.Op == "write":
			names = append(names, ev.Name)
		case ev.Op == "rename":
			names = append(names, ev.To)
		}
	}
	var wg sync.WaitGroup
	for reader := range t.volumes {
		wg.Go(func() {
			for i := reader; i < len(names) && ctx.Err() == nil; i += len(t.volumes) {
				t.read(reader, "final", names[i])
			}
		})
	}
	wg.Wait()
	return ctx.Err()
}

func (w *datasets) Check(events []history.Event, _ string) []check.Verdict {
	return check.Datasets(w.Name(), events)
}
