package filecmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"iter"
	"path"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/treewalk"
)

const (
	findAtOnce = 32   // directories: what the nodes of a small cluster answer at the same time
	findPage   = 1000 // entries of one request, and of one write to the output
)

// finder walks trees. Its memory is bounded by findAtOnce, findPage and the depth of a tree, not by its size.
type finder struct {
	c     *client.Client
	at    cli.AtFlag
	tests *findTests
	out   findOutput
	now   time.Time

	failed *cli.Failures
}

// place is an inode with its path, so many levels below where find began.
type place struct {
	tree  client.DirReader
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
	ctx, f.failed = cli.FailuresIn(ctx)
	var missing []error
	f.out.begin()
	f.walk(ctx, func(enter func(treewalk.Dir) bool) {
		for _, p := range paths {
			at, err := f.start(ctx, p)
			if err != nil {
				missing = append(missing, err)
				continue
			}
			f.visit(ctx, []place{at})
			root := treewalk.Dir{View: at.tree, ID: at.attr.ID, Path: at.path}
			if root.ID.IsDir() && f.tests.maxDepth > 0 && !enter(root) {
				return
			}
		}
	})
	f.out.end()
	return f.failed.End(ctx, len(paths), missing)
}

// start finds where a walk begins. A symlink is not followed.
func (f *finder) start(ctx context.Context, p string) (place, error) {
	tree, p, a, err := f.at.WalkTo(ctx, f.c, p)
	if tree != nil { // other errors have the path
		err = cli.ErrorAt(p, err)
	}
	return place{tree: tree, path: p, name: path.Base(p), attr: &a}, err
}

// visit prints the places that meet the conditions.
func (f *finder) visit(ctx context.Context, all []place) {
	var found bytes.Buffer
	for _, x := range all {
		if f.tests.match(x.name, x.attr, f.now) && (!f.tests.empty || !x.attr.ID.IsDir() || f.isEmpty(ctx, x)) {
			f.out.add(&found, x)
		}
	}
	if err := f.out.write(found.Bytes()); err != nil {
		f.failed.Stop(err)
	}
}

// walk visits what is below some directories.
func (f *finder) walk(ctx context.Context, roots iter.Seq[treewalk.Dir]) {
	w := treewalk.Parallel{Workers: findAtOnce, PageSize: findPage, Attrs: f.tests.attrs() || f.out.json}
	w.Visit = func(dir treewalk.Dir, page []client.Entry) ([]client.Entry, error) {
		f.failed.Add(ctx, nil)
		for _, e := range page {
			if e.Erased && w.Attrs {
				erased := &eggs.Error{Kind: eggs.IO, Err: history.ErrErased}
				f.failed.Add(ctx, cli.ErrorAt(fspath.Join(dir.Path, e.Name), erased))
			}
		}
		// Any other entry without attributes was removed meanwhile.
		page = slices.DeleteFunc(page, func(e client.Entry) bool { return w.Attrs && e.Attr == nil })
		all, depth := make([]place, len(page)), depthFlag(dir.Depth+1)
		for i, e := range page {
			a := cmp.Or(e.Attr, &client.Attr{ID: e.Target})
			all[i] = place{dir.View, fspath.Join(dir.Path, e.Name), e.Name, a, depth}
		}
		f.visit(ctx, all)
		if depth >= f.tests.maxDepth {
			return nil, nil
		}
		return page, nil
	}
	w.Listed = func(dir treewalk.Dir, err error) error {
		if eggs.KindOf(err) != eggs.NotExist { // otherwise it was removed meanwhile
			f.failed.Add(ctx, cli.ErrorAt(dir.Path, err)) // an empty directory is a success, too
		}
		return nil
	}
	_ = w.BelowAll(ctx, roots) // it fails only if ctx ends, which f.failed reports
}

func (f *finder) isEmpty(ctx context.Context, dir place) bool {
	entries, _, _, err := dir.tree.ReadDir(ctx, dir.attr.ID, 0, 1, false)
	if dir.depth >= f.tests.maxDepth && fspath.UnlessGone(err) != nil { // otherwise walk reports the same error
		f.failed.Add(ctx, cli.ErrorAt(dir.path, err))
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
	cli.PathField
	item
}

func (w *findOutput) add(to *bytes.Buffer, x place) {
	switch {
	case w.json:
		text, err := json.Marshal(foundItem{cli.FieldOf(x.path), itemOf(x.name, *x.attr)})
		if err == nil { // as always: it has texts and numbers only
			to.WriteString(",\n")
			to.Write(text)
		}
	case w.zero:
		to.WriteString(x.path)
		to.WriteByte(0)
	default:
		to.WriteString(cli.Printed(x.path))
		to.WriteByte('\n')
	}
}

func (w *findOutput) begin() {
	if w.json {
		_, _ = cli.Stdout.Write([]byte("[")) // stdout remembers the error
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
	var out io.Writer = cli.Stdout
	switch {
	case w.json:
		out = display.NewJSONWriter(cli.Stdout)
	case w.zero:
		out = cli.Stdout.Exact()
	}
	_, err := out.Write(text)
	return err
}

func (w *findOutput) end() {
	if w.json {
		_, _ = cli.Stdout.Write([]byte("\n]\n"))
	}
}
