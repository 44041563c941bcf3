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
	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/needs"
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

	takes    time.Duration // each backup
	late     error         // of a backup that has read everything
	attempts int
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

func (*emptyCluster) Finish(context.Context) error { return nil }

func (c *emptyCluster) Write(ctx context.Context, to io.Writer, _ spill.Config) error {
	if c.hang {
		<-ctx.Done()
		return ctx.Err()
	}
	h, err := c.Header(ctx)
	if err != nil {
		return err
	}
	c.change(func() { c.attempts++ })
	backoff.Sleep(ctx, c.takes)
	return errors.Join(writeEmpty(to, h), c.late)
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
	return s, start(t, s)
}

func start(t *testing.T, s *backup.Scheduler) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	return func() { cancel(); running.Wait() }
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

func hourly(dir string, c *emptyCluster) *backup.Scheduler {
	return backup.NewScheduler(backup.Schedule{Dir: dir, Interval: time.Hour, Keep: 4}, c, 1, 1, func(string, string) {})
}

// TestPacing: long backups, and attempts that failed at their end, once followed each other almost without a pause.
func TestPacing(t *testing.T) {
	needs.Time(t)
	for _, c := range []struct {
		what            string
		paced           bool
		place, nodes    int
		takes, interval time.Duration
		late            error
		attempts        int // in 10 hours and 5 minutes
	}{
		{"a short backup", true, 0, 3, time.Minute, time.Hour, nil, 11},
		{"a long backup", true, 0, 3, 20 * time.Minute, 200 * time.Minute, nil, 4},
		{"a long backup on each of six nodes", true, 0, 6, 20 * time.Minute, 400 * time.Minute, nil, 2},
		{"the last of many nodes begins later", true, 59, 60, 0, time.Hour, nil, 10},
		{"a given interval", false, 0, 3, 20 * time.Minute, time.Hour, nil, 11},
		{"failures", true, 0, 3, 0, time.Hour, eggs.NoSpace, 16},
	} {
		bubble.Run(t, func(t *testing.T) {
			source := &emptyCluster{id: 1, takes: c.takes, late: c.late}
			s := hourly(t.TempDir(), source)
			s.Paced, s.Turn = c.paced, func() (int, int) { return c.place, c.nodes }
			stop := start(t, s)
			time.Sleep(10*time.Hour + 5*time.Minute)
			st := s.Status()
			stop()
			if source.attempts != c.attempts || st.IntervalNs != int64(c.interval) || st.Overdue != (c.late != nil) {
				t.Errorf("%s: %d attempts, want %d; status %v", c.what, source.attempts, c.attempts, st)
			}
		})
	}
}

// TestBackupsOnDisks: backups stay within their share, give way to blocks, follow the disks, and never give up the
// newest one.
func TestBackupsOnDisks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, root := &emptyCluster{id: 1}, t.TempDir()
		var sample strings.Builder
		require.NoError(t, c.Write(t.Context(), &sample, spill.Config{}))
		size := uint64(sample.Len())
		a, b := filepath.Join(root, "a"), filepath.Join(root, "b")
		capacity := size * 7 / 2 * 100 / backup.SharePercent
		free := map[string]uint64{}
		s := hourly("", c)
		s.Disks = func() (all []backup.Disk) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, dir := range []string{a, b} {
				if n, ok := free[dir]; ok {
					total := capacity
					all = append(all, backup.Disk{Dir: dir, Space: func() (uint64, uint64, error) { return total, n, nil }})
				}
			}
			return all
		}
		defer start(t, s)()
		time.Sleep(time.Hour + 5*time.Second)
		if st := s.Status(); st != nil {
			t.Errorf("without a disk: %v", st)
		}
		after := func(d time.Duration, change func(), dir, failure string) {
			t.Helper()
			c.change(change)
			time.Sleep(d)
			if st := s.Status(); st.Dir != dir || (st.Error == "") != (failure == "") || !strings.Contains(st.Error, failure) {
				t.Errorf("status %v, want %s and the error %q", st, dir, failure)
			}
		}
		after(4*time.Hour+10*time.Second, func() { free[a], free[b] = capacity/2, capacity }, a, "")
		wantAges(t, a, 7205, 3605, 5)
		after(10*time.Second, func() { free[a] = 0 }, a, "")
		wantAges(t, a, 15)
		after(time.Hour, func() {}, b, "")
		wantAges(t, a)
		after(time.Hour, func() { free[b] = capacity / 25 }, b, "less than 5 % of the disk free")
		after(time.Minute, func() { free[b], capacity = capacity/2, capacity/2 }, b, "do not fit in 2 %")
		wantAges(t, b, 3675)
		after(time.Minute, func() { free = map[string]uint64{a: capacity} }, a, "")
	})
}
