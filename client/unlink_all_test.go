package client_test

import (
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
)

// TestUnlinkAll: a name that has another file by now is refused and stays, and the others of its request are removed.
func TestUnlinkAll(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	var all []*client.Unlinking
	for _, dir := range []eggs.InodeID{eggs.Root, mkdir(t, c, eggs.Root, "dir")} {
		for i := range 5 {
			name := fmt.Sprint(i)
			all = append(all, &client.Unlinking{Dir: dir, Name: name, Target: memcluster.Put(t, c, dir, name, 1)})
		}
	}
	replaced := all[2]
	newer := memcluster.Put(t, c, replaced.Dir, replaced.Name, 1)
	c.UnlinkAll(bg, all)
	for _, u := range all {
		e, err := c.Lookup(bg, u.Dir, u.Name)
		if u != replaced {
			must(t, u.Err)
			wantKind(t, err, eggs.NotExist)
		} else if wantKind(t, u.Err, eggs.Conflict); e.Target != newer {
			t.Errorf("the replaced name has %v, %v; want %v", e.Target, err, newer)
		}
	}
}
