package transfer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/dustin/go-humanize"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/fsnode"
)

const (
	// pathsPerCause is how many of the files that have lost an attribute for one cause are named.
	pathsPerCause = 5
	// maxCauses bounds the memory, since each file may have attributes with other names. A loss with a further cause is
	// reported at once, for its file alone.
	maxCauses = 1000
)

func errLost(path string, l fsnode.Loss) error {
	return fmt.Errorf("%s: not preserved: %s", quote(path), l.Text)
}

// lossTable has the losses of a whole copy by cause, so that one which all files have hides no other error.
type lossTable struct {
	mu      sync.Mutex
	byCause map[string]*lossGroup
}

type lossGroup struct {
	first    fsnode.Loss
	count    int64
	paths    []string // the first in byte order, so that a repeated copy names the same
	reported bool
}

// add counts a file's loss. It returns false if the table is full.
func (t *lossTable) add(path string, l fsnode.Loss) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.byCause[l.Cause]
	if g == nil {
		if len(t.byCause) == maxCauses {
			return false
		}
		if t.byCause == nil {
			t.byCause = map[string]*lossGroup{}
		}
		g = &lossGroup{first: l}
		t.byCause[l.Cause] = g
	}
	g.count++
	i, _ := slices.BinarySearch(g.paths, path)
	g.paths = slices.Insert(g.paths, i, path)
	g.paths = g.paths[:min(len(g.paths), pathsPerCause)]
	return true
}

// hasLost reports whether any file has lost an attribute.
func (t *lossTable) hasLost(what string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for cause := range t.byCause {
		if strings.HasPrefix(cause, what+" (") {
			return true
		}
	}
	return false
}

// unreported returns an error for each cause that no earlier call has returned.
func (t *lossTable) unreported() (errs []error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, cause := range slices.Sorted(maps.Keys(t.byCause)) {
		if g := t.byCause[cause]; !g.reported {
			g.reported = true
			errs = append(errs, g.summary())
		}
	}
	return errs
}

func (g *lossGroup) summary() error {
	if g.count == 1 {
		return errLost(g.paths[0], g.first)
	}
	var named []string
	for _, p := range g.paths {
		named = append(named, quote(p))
	}
	list := strings.Join(named, ", ")
	if more := g.count - int64(len(named)); more > 0 {
		list += " and " + humanize.Comma(more) + " more"
	}
	return fmt.Errorf("%s: not preserved: %s: %s", display.Count(g.count, "file"), g.first.Cause, list)
}

// report records the losses of a file for reportLosses. The file itself counts as copied.
func (t *copier) report(ctx context.Context, path string, lost fsnode.Losses) {
	for _, l := range lost {
		if !t.losses.add(path, l) {
			t.Failures.Add(ctx, errLost(path, l))
		}
	}
}

// reportLosses adds the recorded losses to the failures, also if the copy was interrupted.
func (t *copier) reportLosses(ctx context.Context) {
	for _, err := range t.losses.unreported() {
		t.Failures.Add(context.WithoutCancel(ctx), err)
	}
}

func quote(s string) string { return display.Quote(s) }
