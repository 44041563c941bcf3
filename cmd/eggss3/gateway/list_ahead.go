package gateway

import (
	"context"
	"slices"
	"strings"
	"sync"

	"eggsfs/eggs"
)

// readsAhead is how many directories are read before a cursor comes to them. Their requests travel together. Of the
// directories in each of them, a quarter as many are read, and so on down to one.
const readsAhead = 16

// ahead reads directories before a cursor comes to them.
type ahead struct{ reads sync.WaitGroup }

// reading is the first names of a directory, which are being read.
type reading struct {
	done  chan struct{}
	found []found
	end   bool
	err   error
}

func (r *reading) wait() ([]found, bool, error) {
	<-r.done
	return r.found, r.end, r.err
}

// readAhead begins to read the directories among the next width names, and those below them, as long as the names begin
// with prefix and the page has space for what is in them.
func (c *cursor) readAhead(next []found, prefix string, width int) {
	remaining := int64(c.page)
	for i := range next[:min(len(next), width)] {
		f := &next[i]
		if remaining--; f.attr != nil {
			remaining -= f.attr.Usage.Files
		}
		if remaining < 0 || !strings.HasPrefix(f.name, prefix) {
			return
		}
		if len(f.dirs) == 0 || f.below != nil {
			continue
		}
		r := &reading{done: make(chan struct{})}
		f.below = r
		c.reads.Go(func() {
			defer close(r.done)
			r.found, r.end, r.err = c.readDir(c.ctx, f.dirs, "", c.page)
			c.readAhead(r.found, "", max(width/4, 1))
		})
	}
}

// leaseAhead leases the next subtrees of a directory that fit into a page, with a query for each shard and level.
func (c *cursor) leaseAhead(d *openDir, f *found, prefix string) {
	t, ok := c.tree.(interface {
		leaseTrees(context.Context, []eggs.InodeID, int)
	})
	if !ok || d.after <= d.leased {
		return
	}
	var dirs []eggs.InodeID
	remaining := int64(c.page)
	for _, f := range slices.Concat([]found{*f}, d.read) {
		if f.attr != nil {
			remaining -= max(f.attr.Usage.Files, 1)
		}
		if remaining < 0 || !strings.HasPrefix(f.name, prefix) {
			break
		}
		dirs, d.leased = append(dirs, f.dirs...), f.name
	}
	const namesPerKey = 4 // a key, and some directories of its own
	t.leaseTrees(c.ctx, dirs, namesPerKey*c.page)
}

func (n now) leaseTrees(ctx context.Context, dirs []eggs.InodeID, names int) {
	n.c.LeaseTrees(ctx, dirs, names)
}
