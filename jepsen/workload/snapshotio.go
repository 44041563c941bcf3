package workload

import (
	"context"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/history"
)

// read copies a snapshot to the local disk, and reports whether that succeeded. It inspects the first copy.
func (w *snapshots) read(e *Env, c *client.Client, op string, s client.NamedSnapshot) bool {
	var local string
	defer func() { _ = os.RemoveAll(local) }()
	err := e.record(w.event(op, s.Name), func(ctx context.Context, ev *history.Event) (err error) {
		if local, err = os.MkdirTemp("", "eggs-snapshot-"); err != nil {
			return err
		}
		attrs := crc64.New(table)
		if err := copyOut(ctx, c.InSnapshot(s), s.Root, local, attrs); err != nil {
			return err
		}
		ev.Value = attrs.Sum64()
		ev.Sum, err = treeSum(local)
		return err
	})
	if err == nil && !w.inspected[s.Name] {
		w.inspected[s.Name] = true
		w.inspect(e, s.Name, local)
	}
	return err == nil
}

// copyOut copies what is below dir into a local directory, and writes the attributes to attrs.
func copyOut(ctx context.Context, c client.API, dir eggs.InodeID, local string, attrs io.Writer) error {
	for page, err := range client.EntryPages(ctx, c, dir, 1000, true) {
		if err != nil {
			return err
		}
		for _, entry := range page {
			a, to := entry.Attr, filepath.Join(local, entry.Name)
			fmt.Fprintln(attrs, entry.Name, a.ID, a.Mode, a.UID, a.GID, a.Size, a.Mtime, a.Ctime, a.Links)
			if !a.ID.IsDir() {
				err = copyFileOut(ctx, c, a, to)
			} else if err = os.Mkdir(to, 0o755); err == nil {
				err = copyOut(ctx, c, a.ID, to, attrs)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func copyFileOut(ctx context.Context, c client.API, a *client.Attr, to string) error {
	data := make([]byte, a.Size)
	if a.Size > 0 {
		r, err := c.Open(ctx, a.ID)
		if err != nil {
			return err
		}
		defer r.Close()
		if _, err := io.ReadFull(io.NewSectionReader(r, 0, r.Size()), data); err != nil {
			return err
		}
	}
	return os.WriteFile(to, data, 0o644)
}

// treeSum returns a checksum of the names and contents below a directory.
func treeSum(dir string) (uint64, error) {
	sum, tree := crc64.New(table), os.DirFS(dir)
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !d.IsDir() {
			data, err = fs.ReadFile(tree, path)
		}
		fmt.Fprintf(sum, "%q %d %s", path, len(data), data)
		return err
	})
	return sum.Sum64(), err
}

// inspect has each writer's program recover and check its data in a local copy, and records what it finds.
func (w *snapshots) inspect(e *Env, name, local string) {
	record := func(key string, lines []uint64, damage string, err error) {
		ev := w.event("content", name)
		if ev.Key, ev.Lines, ev.Damage, ev.Outcome = key, lines, damage, history.OK; err != nil {
			ev.Damage = err.Error()
		}
		e.Recorder.Add(ev)
	}
	for _, p := range w.writers {
		a, err := w.inspector.ask(request{Op: "inspect", Path: filepath.Join(local, p.key), Name: "data", To: p.class})
		record(p.key, a.Lines, a.Damage, err)
	}
	lines, err := relayLines(filepath.Join(local, relayKey))
	record(relayKey, lines, "", err)
}

// relayLines returns the names of the relay's files, in order.
func relayLines(dir string) (lines []uint64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		line, err := strconv.ParseUint(d.Name(), 10, 64)
		lines = append(lines, line)
		return err
	})
	slices.Sort(lines)
	return lines, err
}

// readByMount reads .snapshot/NAME on a mount, from 0.
func (w *snapshots) readByMount(e *Env, mount int, name string) error {
	p, err := startMount(e.MountIO)
	if err != nil {
		return err
	}
	defer p.stop()
	ev := w.event("final", name)
	ev.Other = uint64(mount) + 1
	return e.record(ev, func(_ context.Context, ev *history.Event) error {
		a, err := p.ask(request{Op: "tree", Path: filepath.Join(e.Mounts[mount], e.Path, ".snapshot", name)})
		ev.Sum = a.Sum
		return err
	})
}
