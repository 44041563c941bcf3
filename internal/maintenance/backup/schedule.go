package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

const (
	// checkEvery is how often a Scheduler looks whether a backup is due, and so how soon one follows a revocation.
	checkEvery = 10 * time.Second
	// retryEvery is the pause after a failure. Each attempt pauses directory operations and reads all metadata.
	retryEvery = time.Minute
	// minGrace is the least time that a due backup may take before it is overdue: a failover and a retry.
	minGrace = 2 * time.Minute
	// maxSkew is how far in the future a backup may be dated and still count. Nodes' clocks differ by less.
	maxSkew = time.Minute
)

// Schedule says where and how often automatic backups are made.
type Schedule struct {
	Dir      string        `json:"dir"`
	Interval time.Duration `json:"interval_ns"`
	Keep     int           `json:"keep"` // automatic backups of this cluster in Dir
	// MountPoint is that of Dir's file system when it was last seen, or "". The Scheduler does not use it.
	MountPoint string `json:"mount_point,omitempty"`
}

// Source is a running cluster. Online is the real one.
type Source interface {
	// Now returns the time by which backups are dated. It should ignore a wall clock that jumps ahead for a moment: a
	// backup from the future looks like the newest one, and is not pruned.
	Now() time.Time
	// Header returns the header that a backup would have now.
	Header(ctx context.Context) (Header, error)
	// Write writes a backup.
	Write(ctx context.Context, to io.Writer) error
}

// Scheduler makes one node's automatic backups. It takes its state from the folder, so a restart does not shift the
// schedule, and nodes that share a folder share the work.
type Scheduler struct {
	// CheckFolder, if set before Run, is called before each use of the folder. Its error is the backup's.
	CheckFolder func() error

	schedule Schedule
	source   Source
	cluster  eggs.ClusterID
	node     eggs.NodeID
	event    func(level, text string)
	started  time.Time

	mu   sync.Mutex
	last time.Time // of the newest backup in the folder
	err  error     // of the last round
}

// NewScheduler returns a Scheduler that reports failures to event.
func NewScheduler(
	s Schedule, source Source, cluster eggs.ClusterID, node eggs.NodeID, event func(level, text string),
) *Scheduler {
	return &Scheduler{schedule: s, source: source, cluster: cluster, node: node, event: event, started: source.Now()}
}

// Run makes backups until ctx ends.
func (s *Scheduler) Run(ctx context.Context) {
	for {
		err := s.round(ctx)
		if ctx.Err() != nil {
			return
		}
		s.mu.Lock()
		failed := s.err != nil
		s.err = err
		s.mu.Unlock()
		pause := checkEvery
		switch {
		case err != nil:
			pause = retryEvery
			if !failed {
				s.event("error", "automatic backup failed: "+err.Error())
			}
		case failed:
			s.event("info", "automatic backups work again")
		}
		if !backoff.Sleep(ctx, min(pause, s.schedule.Interval)) {
			return
		}
	}
}

// Status returns the state of the backups. It does not touch the folder, which may hang.
func (s *Scheduler) Status() *wire.BackupStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := &wire.BackupStatus{Dir: s.schedule.Dir, IntervalNs: int64(s.schedule.Interval)}
	due := s.started
	if !s.last.IsZero() {
		st.Last = s.last.UnixNano()
		if next := s.last.Add(s.schedule.Interval); next.After(due) {
			due = next
		}
	}
	st.Overdue = s.source.Now().Sub(due) > max(s.schedule.Interval/2, minGrace)
	if s.err != nil {
		st.Error = s.err.Error()
	}
	return st
}

// round makes a backup if one is due, and then prunes.
func (s *Scheduler) round(ctx context.Context) error {
	if s.CheckFolder != nil {
		if err := s.CheckFolder(); err != nil {
			return err
		}
	}
	files, err := s.list()
	if err != nil {
		return err
	}
	if len(files) > 0 && !s.due(ctx, files[len(files)-1].Header) {
		return s.prune(files)
	}
	name := s.prefix() + s.source.Now().UTC().Format("20060102T150405Z") + ".backup"
	temp := "." + s.prefix() + s.node.String() + ".tmp"
	err = WriteFile(filepath.Join(s.schedule.Dir, name), filepath.Join(s.schedule.Dir, temp),
		func(to io.Writer) error { return s.source.Write(ctx, to) })
	if err != nil {
		return err
	}
	if files, err = s.list(); err != nil {
		return err
	}
	return s.prune(files)
}

// due reports whether the newest backup is too old, or would restore a key that was revoked or replaced since.
func (s *Scheduler) due(ctx context.Context, newest Header) bool {
	if s.source.Now().Sub(newest.Taken) >= s.schedule.Interval {
		return true
	}
	now, err := s.source.Header(ctx)
	if err != nil {
		return false // the cluster is unavailable, which is a failure only when the interval is over
	}
	return now.Key != "" && now.Key != newest.Key ||
		slices.ContainsFunc(now.Revoked, func(id string) bool { return !slices.Contains(newest.Revoked, id) })
}

func (s *Scheduler) prefix() string { return "eggs-auto-" + s.cluster.String() + "-" }

// list returns the automatic backups of this cluster, oldest first, and notes the newest. One that a wrong clock has
// dated in the future is left out: it would suppress all backups until then.
func (s *Scheduler) list() ([]File, error) {
	files, err := List(s.schedule.Dir, s.prefix())
	if err != nil {
		return nil, err
	}
	files = slices.DeleteFunc(files, func(f File) bool {
		_, err := time.Parse("20060102T150405Z.backup", filepath.Base(f.Path)[len(s.prefix()):])
		return err != nil || f.Cluster != s.cluster.String() || f.Taken.Sub(s.source.Now()) > maxSkew
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last = (time.Time{}); len(files) > 0 {
		s.last = files[len(files)-1].Taken
	}
	return files, nil
}

// prune removes backups beyond the number to keep, never the newest. Those made ahead of the schedule go first, so that
// a series of revocations does not displace the history.
func (s *Scheduler) prune(files []File) error {
	for len(files) > s.schedule.Keep {
		victim := 0
		for i := 1; i < len(files)-1; i++ {
			if files[i].Taken.Sub(files[i-1].Taken) < s.schedule.Interval/2 {
				victim = i
				break
			}
		}
		if err := os.Remove(files[victim].Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		files = slices.Delete(files, victim, victim+1)
	}
	return nil
}
