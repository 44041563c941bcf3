package backup_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// emptyCluster is a backup.Source without records.
type emptyCluster struct {
	id   eggs.ClusterID
	held time.Duration // how far the wall clock is ahead of Now

	mu   sync.Mutex
	keys []*wire.KeyFact
	err  error
	hang bool
}

func (c *emptyCluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *emptyCluster) Now() time.Time { return time.Now().Add(-c.held) }

func (c *emptyCluster) Header(context.Context) (backup.Header, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return backup.NewHeader(&wire.Facts{Cluster: uint64(c.id)}, c.keys, c.Now()), c.err
}

func (c *emptyCluster) Write(ctx context.Context, to io.Writer) error {
	if c.hang {
		<-ctx.Done()
		return ctx.Err()
	}
	h, err := c.Header(ctx)
	if err != nil {
		return err
	}
	return writeEmpty(to, h)
}

func writeEmpty(to io.Writer, h backup.Header) error {
	_, err := backup.WriteGroups(to, h, func(eggs.GroupID, func(k, v []byte) error) error { return nil })
	return err
}

func plant(t *testing.T, path string, cluster eggs.ClusterID, taken time.Time) {
	require.NoError(t, backup.WriteFile(path, path+".tmp", func(to io.Writer) error {
		return writeEmpty(to, backup.Header{Cluster: cluster.String(), Taken: taken})
	}))
}

// schedule runs a scheduler that keeps three backups, one a minute, until stop is called.
func schedule(t *testing.T, dir string, c *emptyCluster, node eggs.NodeID) (s *backup.Scheduler, stop func()) {
	s = backup.NewScheduler(backup.Schedule{Dir: dir, Interval: time.Minute, Keep: 3}, c, c.id, node,
		func(string, string) {})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	return s, func() { cancel(); running.Wait() }
}

// wantAges compares the ages of the automatic backups of cluster 1 in dir, oldest first, in seconds.
func wantAges(t *testing.T, dir string, want ...int) {
	t.Helper()
	files, err := backup.List(dir, "eggs-auto-0000000000000001-2000")
	require.NoError(t, err)
	var ages []int
	for _, f := range files {
		ages = append(ages, int(time.Since(f.Taken).Seconds()))
	}
	if !slices.Equal(ages, want) {
		t.Errorf("backups are %v seconds old, want %v", ages, want)
	}
}

// TestSchedulePrunesOnlyItsOwn also shows that no other file is mistaken for a recent backup.
func TestSchedulePrunesOnlyItsOwn(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		dir, old := t.TempDir(), time.Now().Add(-time.Hour)
		at := func(name string) string { return filepath.Join(dir, name) }
		plant(t, at("eggs-19990101T000000Z.backup"), 1, old)
		plant(t, at("eggs-auto-0000000000000002-19990101T000000Z.backup"), 2, old)
		plant(t, at("eggs-auto-0000000000000001-19990101T000000Z.backup"), 2, old)
		plant(t, at("eggs-auto-0000000000000001-19990102T000000Z.backup.keep"), 1, old)
		plant(t, at("eggs-auto-0000000000000001-20990101T000000Z.backup"), 1, old.AddDate(99, 0, 0))
		require.NoError(t, os.WriteFile(at("eggs-auto-0000000000000001-19990103T000000Z.backup"), []byte("notes"), 0o600))
		others, err := os.ReadDir(dir)
		require.NoError(t, err)
		s, stop := schedule(t, dir, &emptyCluster{id: 1}, 1)
		defer stop()
		time.Sleep(4*time.Minute + 5*time.Second)
		wantAges(t, dir, 125, 65, 5)
		for _, e := range others {
			_, err := os.Stat(at(e.Name()))
			require.NoError(t, err)
		}
		if st := s.Status(); st.Overdue || st.Error != "" || time.Since(time.Unix(0, st.Last)) != 5*time.Second {
			t.Errorf("status: %v", st)
		}
		_, stopSecond := schedule(t, dir, &emptyCluster{id: 1}, 2) // or the same node after a restart
		defer stopSecond()
		time.Sleep(time.Second)
		wantAges(t, dir, 126, 66, 6)
	})
}

// TestScheduleFollowsRevocations: a restore from the newest backup must not bring a revoked key back, and the extra
// backups must not displace the older ones.
func TestScheduleFollowsRevocations(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		dir, c := t.TempDir(), &emptyCluster{id: 1}
		_, stop := schedule(t, dir, c, 1)
		defer stop()
		time.Sleep(65 * time.Second)
		for id := range uint64(3) {
			c.change(func() { c.keys = append(c.keys, &wire.KeyFact{Id: id + 1, Revoked: 1}) })
			time.Sleep(10 * time.Second)
		}
		wantAges(t, dir, 95, 35, 5)
	})
}

// TestScheduleIgnoresWallClock: a wall clock that jumped ahead left a backup from the future, which was never pruned.
func TestScheduleIgnoresWallClock(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		dir, c := t.TempDir(), &emptyCluster{id: 1, held: 24 * time.Hour}
		want := "eggs-auto-0000000000000001-" + c.Now().UTC().Format("20060102T150405Z") + ".backup"
		s, stop := schedule(t, dir, c, 1)
		defer stop()
		time.Sleep(55 * time.Second)
		if files, _ := os.ReadDir(dir); len(files) != 1 || files[0].Name() != want || s.Status().Overdue {
			t.Errorf("backups %v, want %s; status %v", files, want, s.Status())
		}
	})
}

func TestScheduleReportsFailures(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		dir, c := filepath.Join(t.TempDir(), "unmounted"), &emptyCluster{id: 1}
		s, stop := schedule(t, dir, c, 1)
		defer stop()
		time.Sleep(time.Second)
		if st := s.Status(); !strings.Contains(st.Error, "no such file") || st.Last != 0 {
			t.Errorf("without the folder: %v", st)
		}
		require.NoError(t, os.Mkdir(dir, 0o700))
		time.Sleep(time.Minute)
		if st := s.Status(); st.Error != "" || st.Last == 0 {
			t.Errorf("with the folder: %v", st)
		}
		c.change(func() { c.err = errors.New("no majority") })
		time.Sleep(4 * time.Minute)
		if st := s.Status(); st.Error != "no majority" || !st.Overdue {
			t.Errorf("without a majority: %v", st)
		}
		if left, _ := os.ReadDir(dir); len(left) != 1 {
			t.Errorf("failed attempts left or removed files: %v", left)
		}

		s, stopHung := schedule(t, t.TempDir(), &emptyCluster{id: 1, hang: true}, 1)
		defer stopHung()
		time.Sleep(3 * time.Minute)
		if st := s.Status(); !st.Overdue {
			t.Errorf("while a backup hangs: %v", st)
		}
	})
}

func TestCheckReplace(t *testing.T) {
	dir := t.TempDir()
	plant(t, filepath.Join(dir, "own"), 1, time.Now())
	plant(t, filepath.Join(dir, "other"), 2, time.Now())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "empty"), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cluster.key"), []byte("eggsfs-key-1"), 0o600))
	for name, refused := range map[string]bool{
		"new": false, "empty": false, "own": false, "other": true, "cluster.key": true,
	} {
		err := backup.CheckReplace(filepath.Join(dir, name), eggs.ClusterID(1).String())
		if errors.Is(err, eggs.Exist) != refused || (err != nil) != refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
