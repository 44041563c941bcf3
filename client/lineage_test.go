package client_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// TestLineage: a version's lineage is stored without showing among its attributes. A mount of the first release copies
// all attributes to a file's replacement, where it must not count.
func TestLineage(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	stat := func(id eggs.InodeID) client.Lineage {
		a, err := c.Stat(bg, id)
		if must(t, err); len(a.Xattrs) > 0 {
			t.Errorf("hidden attributes are shown: %q", a.Xattrs)
		}
		return a.Lineage
	}
	first := version(t, c, eggs.Root, "1", client.Succession{New: true})
	next := client.Succession{First: first, Base: stat(first), Rewrites: true, SharedLocks: true}
	second := version(t, c, eggs.Root, "2", next)
	if got, want := stat(second), (client.Lineage{Emptied: first, Rewritten: second, LocalLocks: first}); got != want {
		t.Errorf("the second version has %+v, want %+v", got, want)
	}

	copied := version(t, c, eggs.Root, "3", client.Succession{First: first})
	name, value := client.LineageXattr(second, next)
	must(t, c.SetXattr(bg, copied, name, value, false, false))
	if got, want := stat(copied), (client.Lineage{LocalLocks: copied}); got != want {
		t.Errorf("a version with another one's attribute has %+v, want %+v", got, want)
	}
}
