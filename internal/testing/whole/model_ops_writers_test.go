package whole

import (
	"bytes"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/vfs"
)

// Several mounts that write one file at once, under write leases.
func init() {
	features = append(features, feature{
		operations: []operation{{name: "shared-write", weight: 2, notIn: fastLinkSeeds, do: (*model).writeShared}},
		last:       (*model).writeShared,
	})
}

const (
	sharedChanges  = 6      // of one operation
	maxSharedWrite = 40_000 // bytes of one write, and by which the file may grow
)

// besideWriters are the operations that may run while mounts have unpublished changes. They change no current file.
var besideWriters = []string{"snapshot", "remove-snapshot", "mirror", "gc-now"}

// sharedFile is a file that several mounts have open.
type sharedFile struct {
	*model
	path    string
	maxSize int
	states  [][]byte // its content at first, and after each change
}

func (f *sharedFile) data() []byte { return f.states[len(f.states)-1] }

// writeShared has two or three mounts write around one offset of a file and truncate it, without fsync(2). The changes
// must take effect in the order of their calls, whatever the order of the closes.
func (m *model) writeShared() {
	m.touched = []string{}
	v, ok := m.someVersion(isCurrent)
	if !ok || m.noWrites || size(m.all(anyVersion))+sharedChanges*(v.weight()+maxSharedWrite) > maxContent {
		return
	}
	m.note("%s has %d bytes; hard link: %t", v.path, len(v.data), v.counted)
	m.awaitDrops(func(l version) bool { return l.anchor == v.anchor })
	m.hasThinVersions = true
	f := &sharedFile{model: m, path: v.path, states: [][]byte{v.data}, maxSize: m.maxSharedSize(v)}
	if m.tinyCaches {
		m.note("the mounts have the smallest caches")
		defer capacity.Minimize()()
	}
	m.tinyCaches = !m.tinyCaches
	var mounts []*writingMount
	for range 2 + m.rng.IntN(2) {
		w := m.bindOnNewMount(v.path, pick(m, []int64{64 << 10, maxContent}))
		m.openNode(w, os.O_RDWR)
		mounts = append(mounts, w)
	}
	bound := m.bindOnNewMount(v.path, maxContent)
	around, truncation, pause := m.rng.IntN(len(v.data)+1), m.rng.IntN(sharedChanges), m.rng.IntN(sharedChanges)
	for i := range sharedChanges {
		w, at := mounts[i%len(mounts)], max(0, around-m.rng.IntN(maxSharedWrite))
		if i == truncation {
			f.truncateOn(w, min(at, len(f.data())))
		} else {
			f.writeOn(w, at)
		}
		if i == pause {
			f.runBeside()
		}
	}
	if m.rng.IntN(3) == 0 {
		f.readOn(pick(m, mounts))
	}
	for _, i := range m.rng.Perm(len(mounts)) {
		m.closeAndUnmount(mounts[i])
	}
	f.useBound(bound)
	f.noteVersions()
	if got := m.at(v.path).data; !bytes.Equal(got, f.data()) {
		m.failf("%s has %d bytes that differ from the %d that its writers have left", v.path, len(got), len(f.data()))
	}
	time.Sleep(client.PolicyKeep) // the model's client then checks quotas against the present usage
}

// useBound reads and changes the file on a mount whose only lookup of it preceded the other mounts' changes.
func (f *sharedFile) useBound(w *writingMount) {
	f.note("%s opens without a lookup", w.name)
	time.Sleep(time.Second) // an earlier open would belong to the system call of the lookup
	f.openNode(w, os.O_RDONLY)
	f.readOn(w)
	if data := slices.Clone(f.data()); len(data) > 0 {
		w.handle.Release()
		f.openNode(w, os.O_RDWR)
		data[0]++
		f.must(w.handle.Write(writerProcess, data[:1], 0, uint32(os.O_RDWR), false))
		f.states = append(f.states, data)
	}
	f.closeAndUnmount(w)
}

// maxSharedSize returns the size to which a file may grow within the quotas above all its names.
func (m *model) maxSharedSize(v version) int {
	growth := int64(maxSharedWrite)
	dirs := []string{path.Dir(v.path)}
	if v.counted {
		dirs = m.linkDirs(v.anchor)
	}
	for _, dir := range dirs {
		if free := m.quotas[dir] - m.usage(dir); m.quotas[dir] > 0 {
			growth = min(growth, free, free/int64(len(dirs)))
		}
	}
	return len(v.data) + int(growth)
}

func (f *sharedFile) writeOn(w *writingMount, at int) {
	p := f.content()
	end := min(at+min(len(p), maxSharedWrite), max(f.maxSize, len(f.data())))
	if end <= at {
		return
	}
	f.note("%s writes from %d to %d", w.name, at, end)
	f.must(w.handle.Write(writerProcess, p[:end-at], int64(at), uint32(os.O_RDWR), false))
	data := slices.Concat(f.data(), make([]byte, max(0, end-len(f.data()))))
	copy(data[at:end], p)
	f.states = append(f.states, data)
}

func (f *sharedFile) truncateOn(w *writingMount, size int) {
	if size == 0 && len(f.data()) > 0 { // that would begin a replacement, which is not merged
		size = 1
	}
	if size == len(f.data()) {
		return
	}
	f.note("%s truncates to %d", w.name, size)
	_, err := w.fs.SetAttr(writerProcess, w.node, w.handle, new(uint64(size)), client.SetAttr{})
	f.must(err)
	f.states = append(f.states, f.data()[:size])
}

func (f *sharedFile) readOn(w *writingMount) {
	got := make([]byte, len(f.data())+1)
	n, _, err := w.handle.Read(got, 0)
	if err != nil || !bytes.Equal(got[:n], f.data()) {
		f.failf("%s reads %d bytes of %s that differ from the %d written: %v", w.name, n, f.path, len(f.data()), err)
	}
}

// runBeside runs one of besideWriters, which must see the published versions only.
func (f *sharedFile) runBeside() {
	if !slices.ContainsFunc(besideWriters, f.enables) {
		return
	}
	f.noteVersions()
	op := f.draw(func(op operation) bool { return slices.Contains(besideWriters, op.name) })
	f.note("beside the writers: %s", op.name)
	op.do(f.model)
}

// noteVersions adds the versions that the mounts have published to the model. Their number depends on the recalls.
func (f *sharedFile) noteVersions() {
	v := f.at(f.path)
	dir, name := f.split(f.path)
	known := v.id
	if v.counted {
		dir, name = v.anchor, eggs.AnchorName
		known = f.newestIn(v.anchor).id
	}
	versions, err := f.client.AllVersions(f.ctx, dir, name)
	f.must(err)
	first := len(versions)
	for first > 0 && versions[first-1].Target != known {
		first--
	}
	for _, published := range versions[first:] {
		next := version{id: published.Target, family: v.family, aclUser: v.aclUser}
		next.data, err = readFile(f.ctx, f.client, next.id)
		f.must(err)
		f.checkPublished(next)
		if !v.counted {
			f.link(next, f.path)
			continue
		}
		next.anchor = v.anchor
		f.versions[next.id] = next
		f.order = append(f.order, next.id)
		for _, l := range f.countedBy(v.anchor) {
			l.data = next.data
			f.versions[l.id] = l
			delete(f.seen, l.id)
		}
	}
}

// checkPublished checks that the file has had each byte of a version at some time. Bytes beyond its end count as zeros.
func (f *sharedFile) checkPublished(v version) {
	f.note("%v was published with %d bytes", v.id, len(v.data))
	for i, b := range v.data {
		had := func(state []byte) bool {
			if i >= len(state) {
				return b == 0
			}
			return state[i] == b
		}
		if !slices.ContainsFunc(f.states, had) {
			f.failf("nobody has written byte %d of %s (%v)", i, f.path, v.id)
		}
	}
}

// writingMount is a mount without a kernel, on which one process has one file open.
type writingMount struct {
	name   string
	client *client.Client
	fs     *vfs.FS
	node   eggs.InodeID
	handle *vfs.Handle
}

var writerProcess = vfs.Caller{PID: 1}

func (m *model) newMount(cfg client.Config, limits *spool.Limits) *writingMount {
	cfg.KeyFile = m.key()
	cfg.Lease = true
	cfg.Logger = slog.New(slog.NewTextHandler(m.trace, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c, name, err := m.ClientWith(m.ctx, cfg)
	m.must(err)
	return &writingMount{name: name, client: c, fs: vfs.New(vfs.Config{
		Backend: c, Kernel: noKernel{}, Processes: noKernel{}, Logger: cfg.Logger, Root: eggs.Root, CrossVolumes: true,
		Limits:       limits,
		PollInterval: 1000 * time.Hour, // only calls publish, so that the model knows what a snapshot shows
	})}
}

// bindOnNewMount looks up a file and keeps its node, as a bind mount does. Other files then displace it from small
// caches. The mount is on the host of the model's client, so that the faults of the network hit both.
func (m *model) bindOnNewMount(p string, fileMemory int64) *writingMount {
	w := m.newMount(client.Config{Timeout: 2 * time.Minute, Network: m.Net.Host(m.host)}, &spool.Limits{
		FileMemory: fileMemory, TotalMemory: 1 << 30, SpillDir: m.dir, SpillMax: 8 << 10, // so that writers checkpoint
	})
	w.node = m.lookUpOn(w, p)
	for _, other := range m.all(isCurrent) {
		if other.path != p && !other.counted { // another link would become the name that quotas charge
			m.lookUpOn(w, other.path)
		}
	}
	return w
}

func (m *model) lookUpOn(w *writingMount, p string) eggs.InodeID {
	node := eggs.Root
	for name := range strings.SplitSeq(p[1:], "/") {
		e, err := w.fs.Lookup(w.fs.Context(), writerProcess, node, name)
		m.must(err)
		node = e.ID
	}
	return node
}

func (m *model) openNode(w *writingMount, flags int) {
	var err error
	w.handle, err = w.fs.Open(w.fs.Context(), writerProcess, w.node, uint32(flags))
	m.must(err)
}

func (m *model) closeAndUnmount(w *writingMount) {
	m.note("%s closes", w.name)
	m.must(w.handle.Flush(writerProcess, 0))
	w.handle.Release()
	w.fs.Close()
	m.must(w.client.Close())
}

// noKernel caches nothing, and has only writerProcess.
type noKernel struct{}

func (noKernel) InvalidatePages(eggs.InodeID)                {}
func (noKernel) InvalidateRange(eggs.InodeID, int64, int64)  {}
func (noKernel) InvalidateTimes(eggs.InodeID)                {}
func (noKernel) InvalidateName(eggs.InodeID, string)         {}
func (noKernel) StorePage(eggs.InodeID, int64, []byte)       {}
func (noKernel) ProcessOf(thread uint32) uint32              { return thread }
func (noKernel) ParentOf(uint32) uint32                      { return 0 }
func (noKernel) SameProcess(a, b uint32) bool                { return a == b }
func (noKernel) Related(pid uint32, to []uint32) bool        { return slices.Contains(to, pid) }
func (noKernel) Gone(uint32) bool                            { return false }
func (noKernel) OverridesAppend(uint32) bool                 { return false }
func (noKernel) WriteSize(uint32) int64                      { return 0 }
func (noKernel) Groups(_, _ uint32) ([]uint32, bool)         { return nil, true }
func (noKernel) Forks() uint64                               { return 0 }
func (noKernel) Mapped([]uint32, uint64) bool                { return false }
func (noKernel) Inspect(procfs.Close) procfs.CloseInfo       { return procfs.CloseInfo{By: procfs.ByWriter} }
func (noKernel) HasBound(uint32, string) (bound, known bool) { return false, false }

func (noKernel) ExecutableOf(uint32, func(uint64) procfs.Content) procfs.Executable {
	return procfs.Executable{}
}
func (noKernel) MayOpenToWrite(uint32) bool                  { return false }
func (noKernel) MappedInodes(uint32) (map[uint64]bool, bool) { return map[uint64]bool{}, true }

// TestSharedWriteSeed: `make check` has mounts that write one file.
func TestSharedWriteSeed(t *testing.T) {
	t.Setenv(modelOpsEnv, "")
	enables := func(seed uint64) bool { return (&model{enabled: enabledBy(seed)}).enables("shared-write") }
	if !slices.ContainsFunc(modelSeeds, enables) {
		t.Errorf("none of the seeds %v has shared-write", modelSeeds)
	}
}
