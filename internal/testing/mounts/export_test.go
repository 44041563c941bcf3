package mounts

import (
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/nfs"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// exportWorld is an NFS server with one client, and an ordinary mount. The client keeps each handle forever.
type exportWorld struct {
	*world
	server, other *mount
	rules         *vfs.Export
	table         *nfs.Table
	dirs          map[string]eggs.InodeID
	verifier      int
	handles       []*nfsFile
}

type nfsFile struct {
	node        eggs.InodeID
	names       []string
	data        string
	cached      *descriptor // in the server's cache of open files
	uncommitted string      // the end of data
	verifier    int         // of the first uncommitted write
}

// TestExport: a handle shows its file's newest content for as long as that has a name, and a COMMIT that succeeds with
// the verifier of its writes has published them.
func TestExport(t *testing.T) {
	for s := range seed.Runs(t, seed.Sample(t, 1, 4)) {
		runExport(t, s, func(w *exportWorld) {
			for range seed.Sample(w.t, steps/4, steps) {
				w.step()
			}
		})
	}
}

// A removed file's lost writes are resent if it is restored. Neither they nor the export's start fail the COMMIT of a
// new file, which used to cost cp -p its time.
func TestExportResendsOnlyAfterLoss(t *testing.T) {
	runExport(t, 0, func(w *exportWorld) {
		removed := w.create()
		dir, name := w.dirs[path.Dir(removed.names[0])], path.Base(removed.names[0])
		w.appendTo(removed, "lost")
		w.expect(w.observer.Unlink(w.t.Context(), dir, name, 0), nil)
		versions, err := w.observer.Versions(w.t.Context(), dir, name)
		w.expect(err, nil)
		w.evict(removed)

		copied := w.create()
		w.appendTo(copied, "data")
		w.commit(copied)
		w.require(w.verifier == 0, "a file without losses was sent again")

		empty := slices.IndexFunc(versions, func(v client.Version) bool { return v.Target == removed.node })
		w.expect(w.observer.Undelete(w.t.Context(), dir, versions[empty], name, false), nil)
		w.commit(removed)
		w.require(w.verifier == 1, "the restored file was not sent again")
	})
}

// An export has no twins. So a version that is restored under another name needs an id of its own, also if the file is
// still open after a move to a write-once directory.
func TestExportRestoreBesideOpenFile(t *testing.T) {
	for _, target := range []string{changeableDir, writeOnceDir} {
		runExport(t, 0, func(w *exportWorld) {
			ctx, f := w.t.Context(), w.create()
			source, name := path.Dir(f.names[0]), path.Base(f.names[0])
			for _, p := range []string{"first,", "second,"} {
				w.appendTo(f, p)
				w.commit(f)
			}
			w.expect(w.server.fs.Rename(ctx, vfs.Caller{}, w.dirs[source], name, w.tree()[target].Target, "f", 0), nil)
			f.names[0] = path.Join(target, "f")
			versions, err := w.observer.Versions(ctx, w.dirs[source], name)
			w.expect(err, nil)
			for _, data := range []string{"", "first,"} {
				i := slices.IndexFunc(versions, func(v client.Version) bool { return w.content(v.Target) == data })
				g := &nfsFile{names: []string{path.Join(source, "restored "+data)}, data: data}
				w.expect(w.observer.Undelete(ctx, w.dirs[source], versions[i], path.Base(g.names[0]), false), nil)
				e, err := w.server.lookup(1, g.names[0])
				w.expect(err, nil)
				g.node = e.ID
				w.commit(g)
				w.appendTo(g, "changed")
				w.commit(g)
				w.commit(f)
			}
		})
	}
}

func runExport(t *testing.T, s uint64, test func(*exportWorld)) {
	bubble.Run(t, func(t *testing.T) {
		var history strings.Builder
		w := &exportWorld{world: newWorld(t, s, &history), dirs: map[string]eggs.InodeID{}}
		defer func() {
			for _, m := range w.mounts {
				w.stop(m)
			}
			w.stopping.Wait()
			w.table.Close()
			if p := recover(); p != nil {
				t.Errorf("%s\nseed %d: %v", &history, s, p)
			}
		}()
		w.begin()
		test(w)
	})
}

func (w *exportWorld) begin() {
	var err error
	w.table, err = nfs.OpenTable(w.t.TempDir()+"/t", 1, eggs.Root, slog.New(slog.DiscardHandler))
	w.expect(err, nil)
	w.dirs[changeableDir] = w.tree()[changeableDir].Target
	w.dirs[changeableDir+"/sub"] = memcluster.Mkdir(w.t, w.observer, w.dirs[changeableDir], "sub")
	w.other = w.mounts[0]
	w.startServer()
}

func (w *exportWorld) startServer() {
	w.server = w.startFor(nfs.Threads{})
	w.mounts = append(w.mounts, w.server)
	w.rules = w.server.fs.Export(w.table)
	for _, f := range w.handles {
		f.cached = nil
	}
}

func (w *exportWorld) newName() string {
	return fmt.Sprint(changeableDir, []string{"/", "/sub/"}[w.rng.IntN(2)], w.next())
}

func (w *exportWorld) create() *nfsFile {
	p := w.newName()
	e, err := w.server.fs.Mknod(vfs.Caller{}, w.dirs[path.Dir(p)], path.Base(p), 0o644, eggs.Special{})
	w.expect(err, nil)
	w.server.lookups[e.ID]++
	w.rules.Emptied(e.ID)
	return &nfsFile{node: e.ID, names: []string{p}}
}

func (w *exportWorld) step() {
	if len(w.handles) == 0 || w.chance(25) {
		w.handles = append(w.handles, w.create())
	}
	f, op := w.handles[w.rng.IntN(len(w.handles))], w.rng.IntN(12)
	w.logf(w.server, "operation %d on %q", op, f.names)
	switch op {
	case 0, 1, 2:
		w.appendTo(f, fmt.Sprint(w.next(), ","))
	case 3:
		w.commit(f)
	case 4:
		w.evict(f)
	case 5: // the server does not learn that the close has failed
		w.setQuota(1)
		w.evict(f)
		w.setQuota(1 << 40)
	case 6:
		if w.chance(3) {
			w.stop(w.server)
			time.Sleep(time.Minute) // its eviction takes longer than the other mount waits
			w.startServer()
		}
	case 7:
		w.commit(f)
		f.data = fmt.Sprint(w.next(), ";")
		d, err := w.other.open(1, 0, f.names[0], unix.O_WRONLY|unix.O_TRUNC)
		w.expect(err, nil)
		w.expect(errors.Join(w.other.write(d, 0, f.data), d.handle.Fsync()), nil)
		closeOn(w.other, d)
		w.commit(f)
	case 8:
		w.commit(f)
		f.data = f.data[:len(f.data)/2]
		_, err := w.server.fs.SetAttr(vfs.Caller{}, f.node, nil, new(uint64(len(f.data))), client.SetAttr{})
		w.expect(errors.Join(err, w.rules.Publish(f.node)), nil)
		if f.data == "" {
			w.rules.Emptied(f.node)
		}
		w.checkPublished(f)
	case 9:
		_, err := w.observer.MakeSnapshot(w.t.Context(), eggs.Root, fmt.Sprint("s", w.next()), client.SnapshotOptions{})
		w.expect(err, nil)
	default:
		w.changeName(f, []*mount{w.server, w.other}[op%2])
	}
}

func (w *exportWorld) setQuota(bytes uint64) {
	policy := &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: bytes}}
	w.expect(w.observer.SetPolicy(w.t.Context(), w.dirs[changeableDir], policy, 0), nil)
	if bytes > 1 {
		time.Sleep(settleTime)
	}
}

func closeOn(m *mount, d *descriptor) {
	m.remove(func(x *descriptor) bool { return x == d })
	_ = d.handle.Flush(vfs.Caller{PID: d.pid}, 0) // as the server does
	d.handle.Release()
}

func (w *exportWorld) evict(f *nfsFile) {
	if f.cached != nil {
		closeOn(w.server, f.cached)
	}
	f.cached = nil
	w.server.forget()
}

// acquire resolves a handle, and opens it unless the server has a suitable descriptor.
func (w *exportWorld) acquire(f *nfsFile, flags uint32) *descriptor {
	if f.cached != nil && mayWrite(flags) && !mayWrite(f.cached.flags) {
		w.evict(f)
	}
	e, err := w.rules.LookupHandle(w.t.Context(), f.node)
	w.expect(err, nil)
	w.require(e.ID == f.node, "the handle %v has found %v", f.node, e.ID)
	if w.server.lookups[f.node]++; f.cached == nil {
		h, err := w.server.fs.Open(w.t.Context(), vfs.Caller{}, f.node, flags)
		w.expect(err, nil)
		f.cached = &descriptor{node: f.node, flags: flags, handle: h}
		w.server.descriptors = append(w.server.descriptors, f.cached)
	}
	return f.cached
}

func (w *exportWorld) appendTo(f *nfsFile, p string) {
	if f.uncommitted == "" {
		f.verifier = w.verifier
	}
	w.expect(w.server.write(w.acquire(f, unix.O_WRONLY), len(f.data), p), nil)
	f.data, f.uncommitted = f.data+p, f.uncommitted+p
}

// commit ends with a comparison on both sides.
func (w *exportWorld) commit(f *nfsFile) {
	for try := 0; f.uncommitted != ""; try++ {
		w.require(try < 5, "the COMMIT does not succeed")
		if err := w.rules.Fsync(w.acquire(f, unix.O_WRONLY).handle, true); err != nil {
			w.expect(err, eggs.Timeout)
			w.verifier++
			time.Sleep(time.Second)
			continue
		}
		sent := f.uncommitted
		if f.uncommitted = ""; f.verifier != w.verifier {
			f.data = strings.TrimSuffix(f.data, sent)
			w.appendTo(f, sent)
		}
	}
	w.checkPublished(f)
	got, size, err := w.server.read(w.acquire(f, unix.O_RDONLY))
	w.require(got == f.data && int(size) == len(got), "the handle shows %q, want %q: %v", got, f.data, err)
}

func (w *exportWorld) checkPublished(f *nfsFile) {
	got := w.content(w.tree()[f.names[0]].Target)
	w.require(got == f.data, "the cluster has %q, want %q", got, f.data)
}

func (w *exportWorld) changeName(f *nfsFile, m *mount) {
	from, to, c := f.names[0], w.newName(), vfs.Caller{}
	e, err := m.lookup(1, from)
	w.expect(err, nil)
	switch w.rng.IntN(4) {
	case 0:
		_, err = m.fs.Link(c, e.ID, w.dirs[path.Dir(to)], path.Base(to))
		m.lookups[e.ID]++
		f.names = append(f.names, to)
	case 1:
		err = m.fs.Unlink(c, w.dirs[path.Dir(from)], path.Base(from))
		f.names = f.names[1:]
	default:
		err = m.fs.Rename(w.t.Context(), c, w.dirs[path.Dir(from)], path.Base(from), w.dirs[path.Dir(to)], path.Base(to), 0)
		f.names[0] = to
	}
	if w.expect(errors.Join(err, m.fs.Sync()), nil); len(f.names) == 0 {
		_, err := w.rules.LookupHandle(w.t.Context(), f.node)
		w.expect(err, eggs.Stale)
		w.evict(f)
		w.handles = slices.DeleteFunc(w.handles, func(x *nfsFile) bool { return x == f })
	}
}
