package backup

import (
	"cmp"
	"context"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

const (
	// checkEvery is how often a Scheduler looks whether a backup is due, and so how soon one follows a revocation.
	checkEvery = 10 * time.Second
	// retryEvery is the pause after a failure. It doubles, up to the interval, with each attempt that has begun to read
	// the metadata.
	retryEvery = time.Minute
	// paceFactor is how many times its duration a paced backup is from the next, so that backups take a tenth of the
	// time.
	paceFactor = 10
	// maxPace bounds that time: a backup that an outage has stalled must not suspend backups for weeks.
	maxPace = 24 * time.Hour
	// pacedNodes is how many nodes may each keep that pace. More of them wait longer in proportion.
	pacedNodes = 3
	// turnTime separates the first backups of groups of pacedNodes nodes. A leader serves only eight at once.
	turnTime = 30 * time.Second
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
	// Fixed is set if the operator has given the interval. The Scheduler does not use it.
	Fixed bool `json:"fixed,omitempty"`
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
	// Write writes a backup, and keeps its temporary files as temp says.
	Write(ctx context.Context, to io.Writer, temp spill.Config) error
	// Finish tells the cluster that the backup is durable, so that it takes the place of an earlier one.
	Finish(ctx context.Context) error
}

// Scheduler makes one node's automatic backups. It takes its state from the folder, so a restart does not shift the
// schedule, and nodes that share a folder share the work.
type Scheduler struct {
	// CheckFolder, if set before Run, is called before each use of the folder. Its error is the backup's.
	CheckFolder func() error
	// Paced, if set before Run, lengthens the interval when backups take long.
	Paced bool
	// Disks, if set before Run, returns the data disks that replace Schedule.Dir. Without any, no backup is due.
	Disks func() []Disk
	// Turn, if set before Run, returns how many nodes make backups of their own, and this node's place among them.
	Turn func() (place, nodes int)

	schedule Schedule
	source   Source
	cluster  eggs.ClusterID
	node     eggs.NodeID
	event    func(level, text string)
	retry    time.Duration // the pause after the next failure

	unrecorded bool // see finish

	mu       sync.Mutex
	started  time.Time     // since when backups can be made, by the monotonic clock
	dir      string        // of the newest backup, or else of the next; "" while there is no disk
	interval time.Duration // with pacing
	last     time.Time     // of the newest backup
	err      error         // of the last round
}

// NewScheduler returns a Scheduler that reports failures to event.
func NewScheduler(
	s Schedule, source Source, cluster eggs.ClusterID, node eggs.NodeID, event func(level, text string),
) *Scheduler {
	return &Scheduler{
		schedule: s, source: source, cluster: cluster, node: node, event: event, started: time.Now(),
		dir: s.Dir, interval: s.Interval, Turn: func() (int, int) { return 0, 1 },
	}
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
			pause = max(s.retry, retryEvery)
			if !failed {
				s.event("error", "automatic backup failed: "+err.Error())
			}
		case failed:
			s.event("info", "automatic backups work again")
		}
		if !backoff.Sleep(ctx, min(pause, s.interval)) {
			return
		}
	}
}

// Status returns the state of the backups, or nil if they have no place. It does not touch the folder, which may hang.
func (s *Scheduler) Status() *wire.BackupStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dir == "" {
		return nil
	}
	st := &wire.BackupStatus{Dir: s.dir, IntervalNs: int64(s.interval)}
	late := time.Since(s.started)
	if !s.last.IsZero() {
		st.Last = s.last.UnixNano()
		late = min(late, s.source.Now().Sub(s.last)-s.interval)
	}
	st.Overdue = late > max(s.interval/2, minGrace)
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
	disks := []Disk{{Dir: s.schedule.Dir}}
	if s.Disks != nil {
		disks = s.Disks()
	}
	files, err := s.list(disks)
	if err != nil || len(disks) == 0 {
		return err
	}
	if err := s.finish(ctx); err != nil {
		return err
	}
	place, _ := s.Turn()
	hasTurn := time.Since(s.started) >= time.Duration(place/pacedNodes)*turnTime%(s.interval/3)
	if hasTurn && (len(files) == 0 || s.due(ctx, files[len(files)-1].Header)) {
		err = s.write(ctx, disks, files)
		var unlisted error
		files, unlisted = s.list(disks) // a failed attempt may have removed some, too
		err = cmp.Or(err, unlisted)
	}
	if s.Disks != nil {
		giveWay(disks, files)
	}
	if err != nil {
		return err
	}
	return s.prune(files)
}

// giveWay removes old backups from the disks that are nearly full. A lack of space is a failure only when the next
// backup meets it.
func giveWay(disks []Disk, files []File) {
	for _, d := range disks {
		if a := newAllowance(d, files); len(a.removable) > 0 {
			_ = a.take(0)
		}
	}
}

// write makes a backup, and adapts the interval and the pause after a failure. files is the result of list.
func (s *Scheduler) write(ctx context.Context, disks []Disk, files []File) error {
	temp := "." + s.prefix() + s.node.String() + ".tmp"
	dir, take := s.schedule.Dir, func(int) error { return nil }
	if s.Disks != nil {
		for _, d := range disks {
			_ = remove(filepath.Join(d.Dir, temp)) // left by a crash; WriteFile reports an error on the chosen disk
		}
		d := chooseDisk(disks)
		dir, take = d.Dir, newAllowance(d, files).take
		if err := take(0); err != nil {
			return err
		}
		if err := makeDir(dir); err != nil {
			return err
		}
	}
	name := s.prefix() + s.source.Now().UTC().Format("20060102T150405Z") + ".backup"
	began, hasRead := time.Now(), false
	allow := func(n int) error {
		hasRead = true
		return take(n)
	}
	err := WriteFile(filepath.Join(dir, name), filepath.Join(dir, temp), func(to io.Writer) error {
		groups := spill.Config{Path: dir, Allow: func() error { return take(0) }}
		return s.source.Write(ctx, guardedWriter{to, allow}, groups)
	})
	if err != nil {
		if hasRead {
			s.retry = min(max(2*s.retry, retryEvery, time.Since(began)), s.interval)
		}
		return err
	}
	s.retry = 0
	if s.Paced {
		_, nodes := s.Turn()
		pace := min(paceFactor*time.Since(began), maxPace) * time.Duration(max(nodes, pacedNodes)) / pacedNodes
		s.mu.Lock()
		s.interval = max(s.schedule.Interval, pace.Round(time.Minute))
		s.mu.Unlock()
	}
	s.unrecorded = true
	return s.finish(ctx)
}

// finish calls Source.Finish for the newest backup, unless that has succeeded.
func (s *Scheduler) finish(ctx context.Context) (err error) {
	if s.unrecorded {
		err = s.source.Finish(ctx)
		s.unrecorded = err != nil
	}
	return err
}

// due reports whether the newest backup is too old, or would restore a key that was revoked or replaced since.
func (s *Scheduler) due(ctx context.Context, newest Header) bool {
	if s.source.Now().Sub(newest.Taken) >= s.interval {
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
func (s *Scheduler) list(disks []Disk) (files []File, _ error) {
	for _, d := range disks {
		found, err := List(d.Dir, s.prefix())
		if err != nil && s.Disks == nil { // most disks lack the directory, and a failing one must not stop the others
			return nil, err
		}
		files = append(files, found...)
	}
	slices.SortStableFunc(files, byAge)
	files = slices.DeleteFunc(files, func(f File) bool {
		_, err := time.Parse("20060102T150405Z.backup", filepath.Base(f.Path)[len(s.prefix()):])
		return err != nil || f.Cluster != s.cluster.String() || f.Taken.Sub(s.source.Now()) > maxSkew
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case len(files) > 0:
		newest := files[len(files)-1]
		s.dir, s.last = filepath.Dir(newest.Path), newest.Taken
	case len(disks) > 0:
		if s.Disks != nil && (s.dir == "" || !s.last.IsZero()) { // a backup on a new disk is not late yet
			s.started = time.Now()
		}
		s.dir, s.last = disks[0].Dir, time.Time{}
	default:
		s.dir, s.last = "", time.Time{}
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
		if err := remove(files[victim].Path); err != nil {
			return err
		}
		files = slices.Delete(files, victim, victim+1)
	}
	return nil
}
