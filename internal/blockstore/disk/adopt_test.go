package disk

import (
	"errors"
	"syscall"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestAdopt: a disk belongs to exactly one cluster, also when its adoption is declined or interrupted.
func TestAdopt(t *testing.T) {
	path := t.TempDir()
	open := func(o Options) (Identity, error) {
		o.Path = path
		f, err := Open(o)
		if err != nil {
			return Identity{}, err
		}
		return f.Identity(), f.Close()
	}
	before, err := open(Options{Cluster: 1})
	require.NoError(t, err)
	agree := func(Identity) (bool, error) { return true, nil }
	failAt := func(at string) func(op, name string) error {
		return func(op, _ string) error {
			if op == at {
				return syscall.EIO
			}
			return nil
		}
	}
	for message, o := range map[string]Options{
		"declined":       {Adopt: func(Identity) (bool, error) { return false, nil }},
		"served before":  {Adopt: agree, Want: before.Disk},
		"a write fails":  {Adopt: agree, Fault: failAt("write")},
		"a rename fails": {Adopt: agree, Fault: failAt("rename")},
	} {
		o.Cluster = 2
		if _, err := open(o); err == nil {
			t.Errorf("%s: the disk is served", message)
		}
		if _, err := open(Options{Cluster: 1}); err != nil {
			t.Errorf("%s: the old cluster: %v", message, err)
		}
	}
	if after, err := open(Options{Cluster: 2, Adopt: agree}); err != nil || after.Disk != before.Disk {
		t.Errorf("adopted: %+v, %v", after, err)
	}
	if _, err := open(Options{Cluster: 1, Want: before.Disk}); !errors.Is(err, eggs.WrongCluster) {
		t.Errorf("the old cluster after the adoption: %v", err)
	}
}

// TestAdoptFromRelative: a second restore of a backup refused the disks that were added after it, since the first
// restore had made them its own. Blocks that had moved there were lost.
func TestAdoptFromRelative(t *testing.T) {
	descendant := func(path string, cluster, ancestor eggs.ClusterID) error {
		f, err := Open(Options{Path: path, Cluster: cluster, Ancestor: ancestor, Adopt: func(id Identity) (bool, error) {
			return id.Cluster == ancestor, nil
		}})
		if err == nil {
			err = f.Close()
		}
		return err
	}
	adopted, formatted := t.TempDir(), t.TempDir()
	require.NoError(t, descendant(adopted, 1, 0))
	for _, path := range []string{adopted, formatted} {
		require.NoError(t, descendant(path, 2, 1))
		if err := descendant(path, 8, 7); !errors.Is(err, eggs.WrongCluster) {
			t.Errorf("a restore of another cluster: %v", err)
		}
		require.NoError(t, descendant(path, 3, 1))
	}
}
