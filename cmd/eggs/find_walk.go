package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"path"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

const (
	findAtOnce = 32   // directories: what the nodes of a small cluster answer at the same time
	findPage   = 1000 // entries of one request, and of one write to the output
)

// finder walks trees. Its memory is bounded by findAtOnce, findPage and the depth of a tree, not by its size.
type finder struct {
	c     *client.Client
	at    atFlag
	tests *findTests
	out   findOutput
	now   time.Time

	walkers errgroup.Group
	failed  *failures
}

// place is an inode with its path, so many levels below where find began.
type place struct {
	tree  client.API
	path  string
	name  string
	attr  *client.Attr
	depth depthFlag
}

func (f *finder) find(ctx context.Context, paths []string) error {
	for _, p := range paths { // reject a bad path before printing anything
		if _, err := fspath.Clean(p); err != nil {
			return err
		}
	}
	if f.tests.newer != "" {
		a, err := f.start(ctx, f.tests.newer)
		if err != nil {
			return err
		}
		f.tests.after = a.attr.Mtime
	}
	f.now = time.Now()
	f.walkers.SetLimit(findAtOnce)
	ctx, f.failed = failuresIn(ctx)
	var missing []error
	f.out.begin()
	for _, p := range paths {
		at, err := f.start(ctx, p)
		if err != nil {
			missing = append(missing, err)
			continue
		}
		f.visit(ctx, []place{at})
	}
	_ = f.walkers.Wait() // the errors are in failed
	f.out.end()
	return f.failed.end(ctx, len(paths), missing)
}

// start finds where a walk begins. A symlink is not followed.
func (f *finder) start(ctx context.Context, p string) (place, error) {
	tree, p, a, err := f.at.walkTo(ctx, f.c, p)
	if tree != nil { // other errors have the path
		err = errorAt(p, err)
	}
	return place{tree: tree, path: p, name: path.Base(p), attr: &a}, err
}

// visit prints the places that meet the conditions, and then walks the directories among them.
func (f *finder) visit(ctx context.Context, all []place) {
	var found bytes.Buffer
	for _, x := range all {
		if f.tests.match(x.name, x.attr, f.now) && (!f.tests.empty || !x.attr.ID.IsDir() || f.isEmpty(ctx, x)) {
			f.out.add(&found, x)
		}
	}
	if err := f.out.write(found.Bytes()); err != nil {
		f.failed.stop(err)
	}
	for _, x := range all {
		if ctx.Err() != nil {
			return
		}
		if !x.attr.ID.IsDir() || x.depth >= f.tests.maxDepth {
			continue
		}
		if !f.walkers.TryGo(func() error { f.walk(ctx, x); return nil }) {
			f.walk(ctx, x) // all others are busy
		}
	}
}

// walk visits what is in a directory.
func (f *finder) walk(ctx context.Context, dir place) {
	attrs := f.tests.attrs() || f.out.json
	for entries, err := range client.EntryPages(ctx, dir.tree, dir.attr.ID, findPage, attrs) {
		if eggs.KindOf(err) == eggs.NotExist {
			return // it was removed meanwhile
		}
		if f.failed.Add(ctx, errorAt(dir.path, err)); err != nil {
			return
		}
		all := make([]place, 0, len(entries))
		for _, e := range entries {
			if e.Attr != nil || !attrs { // otherwise it was removed meanwhile
				a := cmp.Or(e.Attr, &client.Attr{ID: e.Target})
				all = append(all, place{dir.tree, fspath.Join(dir.path, e.Name), e.Name, a, dir.depth + 1})
			}
		}
		f.visit(ctx, all)
	}
	f.failed.Add(ctx, nil) // an empty directory is a success, too
}

func (f *finder) isEmpty(ctx context.Context, dir place) bool {
	entries, _, _, err := dir.tree.ReadDir(ctx, dir.attr.ID, 0, 1, false)
	if dir.depth >= f.tests.maxDepth && fspath.UnlessGone(err) != nil { // otherwise walk reports the same error
		f.failed.Add(ctx, errorAt(dir.path, err))
	}
	return err == nil && len(entries) == 0
}

// findOutput writes what find finds, as paths or as a list in JSON.
type findOutput struct {
	json, zero bool

	mu   sync.Mutex
	some bool // something was written
}

// foundItem is an element of the list in JSON.
type foundItem struct {
	pathField
	item
}

func (w *findOutput) add(to *bytes.Buffer, x place) {
	switch {
	case w.json:
		text, err := json.Marshal(foundItem{fieldOf(x.path), itemOf(x.name, *x.attr)})
		if err == nil { // as always: it has texts and numbers only
			to.WriteString(",\n")
			to.Write(text)
		}
	case w.zero:
		to.WriteString(x.path)
		to.WriteByte(0)
	default:
		to.WriteString(printed(x.path))
		to.WriteByte('\n')
	}
}

func (w *findOutput) begin() {
	if w.json {
		_, _ = stdout.Write([]byte("[")) // stdout remembers the error
	}
}

func (w *findOutput) write(text []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(text) == 0 {
		return nil
	}
	if w.json && !w.some {
		text = text[1:] // the first element has no comma before it
	}
	w.some = true
	var out io.Writer = stdout
	switch {
	case w.json:
		out = display.NewJSONWriter(stdout)
	case w.zero:
		out = stdout.exact()
	}
	_, err := out.Write(text)
	return err
}

func (w *findOutput) end() {
	if w.json {
		_, _ = stdout.Write([]byte("\n]\n"))
	}
}
