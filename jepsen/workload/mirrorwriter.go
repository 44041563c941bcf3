package workload

import (
	"context"
	"fmt"
	"hash/crc64"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	mirrorEntries = 14 // of a writer; with more it only removes
	mirrorNames   = 6  // in each directory: few, so that a name is reused for another type of inode
)

// mirrorWriter changes one top-level directory by atomic steps, and keeps a model of it.
type mirrorWriter struct {
	site  *Site
	term  uint64
	key   string
	rng   *rand.Rand
	model mirrorTree
}

// mirrorChange is a step that can be applied to a volume.
type mirrorChange struct {
	op, name, to string
	apply        func(ctx context.Context) error
}

// load replaces the model with what the directory has.
func (w *mirrorWriter) load(ctx context.Context) error {
	a, err := w.stat(ctx, w.key)
	if err != nil {
		return err
	}
	w.model = mirrorTree{}
	return w.model.add(ctx, w.site.Client, &a, w.key)
}

func (w *mirrorWriter) stat(ctx context.Context, name string) (client.Attr, error) {
	return w.site.Client.Walk(ctx, path.Join(w.site.Path, name))
}

// run writes until stop is done. It finishes its last step, so that the outcome of each is known.
func (w *mirrorWriter) run(ctx, stop context.Context) error {
	for stop.Err() == nil {
		next := maps.Clone(w.model)
		if change := w.choose(next); change.apply != nil {
			if err := w.step(ctx, change, next); err != nil {
				return err
			}
			backoff.Sleep(stop, time.Duration(w.rng.Float64()*2*float64(w.site.Pace)))
		}
	}
	return nil
}

// step applies a change. After an error it reads the directory, which must have all of the change or nothing.
func (w *mirrorWriter) step(ctx context.Context, change mirrorChange, next mirrorTree) error {
	rec, before := w.site.Recorder, w.model.sums()[w.key]
	ev := history.Event{
		Workload: MirrorWorkload, Op: check.MirrorStep, Key: w.key, Other: w.term, Name: change.op + " " + change.name,
		To: change.to, Sum: next.sums()[w.key], Begin: rec.Begin(MirrorWorkload),
	}
	defer func() { rec.End(ev) }()
	err := change.apply(ctx)
	if classify(&ev, err); err == nil {
		w.model = next
		return nil
	}
	if err := w.load(ctx); err != nil {
		return err
	}
	switch sum := w.model.sums()[w.key]; {
	case sum == before:
		ev.Outcome = history.Fail
	case sum == ev.Sum && ev.Outcome == history.Unknown:
		ev.Outcome = history.OK
	default:
		return fmt.Errorf("the source differs from the writer's model after %s: %w", ev, err)
	}
	return nil
}

// choose makes a random change to t, and returns it. It returns no change if the one that it drew is impossible.
func (w *mirrorWriter) choose(t mirrorTree) mirrorChange {
	all := t.paths()
	dirs := slices.DeleteFunc(slices.Clone(all), func(p string) bool { return !t[p].dir })
	name := all[w.rng.IntN(len(all))]
	to := path.Join(dirs[w.rng.IntN(len(dirs))], fmt.Sprint("n", w.rng.IntN(mirrorNames)))
	inode, target := t[name], t[to]
	below := slices.DeleteFunc(all, func(p string) bool { return !strings.HasPrefix(p, name+"/") })
	fresh, free := mirrorInode{id: w.rng.Uint64()}, target == mirrorInode{}
	files := func(ctx context.Context) *eggsfs.FS { return eggsfs.New(w.site.Client).WithContext(ctx) }
	full := func(name string) string { return path.Join(w.site.Path[1:], name) }

	switch n := w.rng.IntN(12); {
	case len(t) > mirrorEntries || n == 0:
		if name != w.key && len(below) == 0 {
			delete(t, name)
			return mirrorChange{"remove", name, "", func(ctx context.Context) error {
				return files(ctx).Remove(full(name))
			}}
		}
	case n <= 3 && !target.dir:
		return w.write(t, to)
	case n == 4 && free:
		fresh.dir, fresh.mode = true, 0o750
		t[to] = fresh
		return w.inParent("mkdir", to, func(ctx context.Context, dir eggs.InodeID) error {
			_, err := w.site.Client.Mkdir(ctx, dir, path.Base(to), client.CreateOptions{Mode: fresh.mode})
			return err
		})
	case n == 5 && free:
		fresh.target = fmt.Sprint("target", fresh.id)
		t[to] = fresh
		return w.inParent("symlink", to, func(ctx context.Context, dir eggs.InodeID) error {
			_, err := w.site.Client.Symlink(ctx, dir, path.Base(to), fresh.target, client.CreateOptions{Mode: 0o777})
			return err
		})
	case (n == 6 || n == 7) && free && !inode.dir:
		t[to] = inode
		return mirrorChange{"link", name, to, func(ctx context.Context) error {
			return files(ctx).Link(full(name), full(to))
		}}
	case (n == 8 || n == 9) && (free || !target.dir && !inode.dir && target.id != inode.id) &&
		!strings.HasPrefix(to, name+"/"):
		for _, p := range append(below, name) {
			t[to+p[len(name):]] = t[p]
			delete(t, p)
		}
		return mirrorChange{"rename", name, to, func(ctx context.Context) error {
			return files(ctx).Rename(full(name), full(to))
		}}
	case n >= 10 && inode.target == "":
		return w.setAttribute(t, name)
	}
	return mirrorChange{}
}

func (w *mirrorWriter) inParent(op, name string, f func(context.Context, eggs.InodeID) error) mirrorChange {
	return mirrorChange{op, name, "", func(ctx context.Context) error {
		dir, err := w.stat(ctx, path.Dir(name))
		if err != nil {
			return err
		}
		return f(ctx, dir.ID)
	}}
}

// write creates or replaces a file: empty, inline or in blocks.
func (w *mirrorWriter) write(t mirrorTree, name string) mirrorChange {
	data := make([]byte, []int{0, 100, 100, 5000, 110_000, 300_000}[w.rng.IntN(6)])
	_, _ = rand.NewChaCha8([32]byte{byte(w.rng.Uint32()), byte(w.rng.Uint32())}).Read(data)
	o := client.CreateOptions{
		Mode: 0o600 | w.rng.Uint32N(0o100), UID: w.rng.Uint32N(3), Mtime: eggs.Time(1e18 + w.rng.Int64N(1e17)),
	}
	t[name] = mirrorInode{
		id: w.rng.Uint64(), mode: o.Mode, uid: o.UID, mtime: o.Mtime, content: crc64.Checksum(data, table),
	}
	return w.inParent("write", name, func(ctx context.Context, dir eggs.InodeID) error {
		f, err := w.site.Client.Create(ctx, dir, path.Base(name), o)
		if err != nil {
			return err
		}
		defer f.Abort()
		if _, err = f.Write(data); err == nil {
			f.SetAttr(client.SetAttr{Mtime: &o.Mtime})
			_, err = f.Close(ctx)
		}
		return err
	})
}

// setAttribute changes the mode or an extended attribute, under all names of the inode.
func (w *mirrorWriter) setAttribute(t mirrorTree, name string) mirrorChange {
	inode, op := t[name], "chmod"
	if w.rng.IntN(2) == 0 {
		inode.mode = 0o700 | (inode.mode+1)&0o77
	} else {
		inode.xattr, op = fmt.Sprint(w.rng.Uint32()), "setxattr"
	}
	for p := range t {
		if t[p].id == inode.id {
			t[p] = inode
		}
	}
	return mirrorChange{op, name, "", func(ctx context.Context) error {
		a, err := w.stat(ctx, name)
		if err != nil {
			return err
		}
		if op == "setxattr" {
			return w.site.Client.SetXattr(ctx, a.ID, mirrorXattr, []byte(inode.xattr), false, false)
		}
		_, err = w.site.Client.SetAttr(ctx, a.ID, client.SetAttr{Mode: &inode.mode})
		return err
	}}
}
