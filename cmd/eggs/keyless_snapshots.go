package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/internal/client/history"
	"eggsfs/internal/spill"
)

// mountVersions collects the lines of snapshots without a key. A mount lists them in the order of their hashes, so they
// are sorted, in a temporary file if they are many.
type mountVersions struct {
	who      bool
	argument int            // counts the paths of the command line
	lines    *spill.Strings // argument, path, NUL, number, JSON
	err      error
}

func (o *options) versionsOnMount(ctx context.Context, paths []string, who bool) error {
	dir := spill.New(ctx, spill.Config{Optional: true})
	m := &mountVersions{who: who, lines: dir.Strings()}
	defer m.lines.Close()
	for i, p := range paths {
		m.argument = i
		if err := m.addPath(ctx, p); err != nil {
			return err
		}
	}
	if err := cmp.Or(m.err, dir.Err()); err != nil {
		return err
	}
	err := printVersions(o, m.sorted, who)
	return cmp.Or(err, m.err, dir.Err())
}

// addPath adds what versionsAt or endedVersionsAt would list.
func (m *mountVersions) addPath(ctx context.Context, p string) error {
	info, err := os.Lstat(p)
	isDir := err == nil && info.IsDir()
	n, err := keyless.Find(ctx, p)
	if isDir && err != nil { // its parent need not be readable
		return m.addHistory(ctx, keyless.Existing(p))
	}
	if err != nil {
		return err
	}
	if parent, top := n.Dir.Top(); m.who && parent != nil {
		m.add(parent, top)
	}
	last := n.Versions[len(n.Versions)-1]
	for _, v := range n.Versions {
		isItself := isDir && v.Target == last.Target
		listed := !isItself
		if m.who {
			listed = v.To != 0
		}
		if listed {
			m.add(n.Dir, v)
		}
	}
	switch {
	case isDir:
		return m.addHistory(ctx, keyless.Existing(p))
	case last.Target.IsDir() && last.State == history.Deleted:
		return m.addHistory(ctx, n.Dir.Removed(last))
	}
	return nil
}

func (m *mountVersions) addHistory(ctx context.Context, d *keyless.Dir) error {
	for v, err := range d.History(ctx) {
		if err != nil {
			return err
		}
		if v.State != history.Elsewhere || !keyless.IsDraft(v) {
			m.add(d, v)
		}
	}
	return nil
}

func (m *mountVersions) add(d *keyless.Dir, v history.Item) {
	item := versionItemOf(keyless.Join(d.Path, string(v.Name)), v)
	if m.who {
		item = item.withActor(v.KeyName)
	}
	if v.To != 0 && item.Exact == nil {
		item.SnapshotPath = d.At(v.LastInstant(), string(v.Name))
	}
	text, err := json.Marshal(item)
	m.err = cmp.Or(m.err, err)
	m.lines.Add(fmt.Sprintf("%08x%s\x00%016x\x00%s", m.argument, item.Path, m.lines.Len(), text))
}

func (m *mountVersions) sorted(yield func(versionItem) bool) {
	for line := range m.lines.Sorted() {
		var item versionItem
		m.err = json.Unmarshal([]byte(line[strings.LastIndexByte(line, 0)+1:]), &item)
		item.Path = cmp.Or(string(item.Exact), item.Path)
		if m.err != nil || !yield(item) {
			return
		}
	}
}
