package node

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"eggsfs/blockd"
	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// warnings returns the warnings that the rest of this node's status does not show.
func (n *Node) warnings(st *wire.NodeStatus) (all []*wire.Problem) {
	if n.web != nil {
		all = n.web.SpaceWarnings()
	}
	if c := n.replicas.cdc.Load(); c != nil && n.replicas.leadsCDC() {
		snapshots, _ := c.LocalSnapshots()
		all = append(all, staleCopies(snapshots, n.clock.Now())...)
		all = append(all, markerWarnings(snapshots)...)
	}
	if p := backupProblem(display.ShortID(n.id), st.Backup, time.Now()); p != nil && !n.hasBackupDir() {
		all = append(all, p)
	}
	if g := n.tasks.collector.Load(); g != nil && g.Failing() {
		me := display.ShortID(n.id)
		all = append(all, &wire.Problem{
			Code: health.CodeGCFailing, Subject: me, What: "garbage collection keeps failing on node " + me,
			Doing: "deleted files may keep their space; 'eggs gc' prints the cause",
		})
	}
	return all
}

// staleCopiesShown bounds the status, since any client key can create such snapshots.
const staleCopiesShown = 20

// markerWarnings returns the warnings that jobs have left as snapshots.
func markerWarnings(snapshots []*wire.NamedSnapshot) (all []*wire.Problem) {
	for _, s := range snapshots {
		_, job, _ := strings.Cut(s.Name, ".")
		root := eggs.InodeID(s.Root)
		switch {
		case len(all) == staleCopiesShown:
			return all
		case strings.HasPrefix(s.Name, health.MarkerCopyIncomplete):
			all = append(all, &wire.Problem{
				Code: health.CodeStoreCopyStale, Subject: root.String() + ":" + display.Quote(job),
				What:  fmt.Sprintf("the copy of job %s in an object store keeps leaving files out", display.Quote(job)),
				Doing: "exceptions.txt in the store has the files and the causes; the store may be full",
			})
		case strings.HasPrefix(s.Name, health.MarkerCopyFailing):
			all = append(all, &wire.Problem{
				Code: health.CodeStoreCopyStale, Subject: root.String() + ":" + display.Quote(job) + ":failing",
				What: fmt.Sprintf("the copy of job %s in an object store keeps failing, or has hung",
					display.Quote(job)),
				Doing: fmt.Sprintf("the job's log has the cause: run 'journalctl -u eggs-rclone@%s' on its machine",
					display.Quote(job)),
			})
		case strings.HasPrefix(s.Name, health.MarkerCopyDamaged):
			all = append(all, &wire.Problem{
				Code: health.CodeVerifyFailed, Subject: root.String() + ":" + display.Quote(job),
				What:  fmt.Sprintf("the copy of job %s in an object store has failed verification", display.Quote(job)),
				Doing: "damaged.txt in the store lists the objects; a run with --resync replaces them",
			})
		case s.Name == health.MarkerReplicaDiffers:
			all = append(all, &wire.Problem{
				Code: health.CodeVerifyFailed, Subject: root.String(),
				What: fmt.Sprintf("the mirror in volume %s has failed verification", root),
				Doing: "'eggs snapshot list' shows its path beside " + s.Name + "; " +
					"'eggs mirror verify VOLUME --source-key-file FILE' lists the differences, " +
					"and ends this warning when there are none",
			})
		}
	}
	return all
}

// copySnapshot matches the snapshots of package storecopy, and captures the job's name.
var copySnapshot = regexp.MustCompile(`^rclone-(.+)-\d{8}T\d{6}\.\d{9}Z$`)

// staleCopies warns of jobs of 'eggs store copy' that have stopped or keep failing, the oldest first. A job holds the
// snapshot of its last finished run until the next one has finished.
func staleCopies(snapshots []*wire.NamedSnapshot, now eggs.Time) (all []*wire.Problem) {
	age := func(s *wire.NamedSnapshot) time.Duration { return time.Duration(int64(now) - s.Time) }
	old := slices.DeleteFunc(slices.Clone(snapshots), func(s *wire.NamedSnapshot) bool {
		return s.Hold == wire.NamedSnapshot_NONE || age(s) <= health.MaxCopyAge || !copySnapshot.MatchString(s.Name)
	})
	slices.SortFunc(old, func(a, b *wire.NamedSnapshot) int { return cmp.Compare(a.Time, b.Time) })
	for _, s := range old[:min(len(old), staleCopiesShown)] {
		job := display.Quote(copySnapshot.FindStringSubmatch(s.Name)[1])
		all = append(all, &wire.Problem{
			Code: health.CodeStoreCopyStale, Subject: eggs.InodeID(s.Root).String() + ":" + job,
			What: fmt.Sprintf("the copy of job %s in an object store is %s behind", job, display.Age(age(s))),
			Doing: "check that 'eggs store copy' runs and succeeds; if the job has ended, release and remove its " +
				"snapshot " + display.Quote(s.Name),
		})
	}
	return all
}

const (
	// callInterval is the time over which a disk's calls are averaged, so that a burst does not make it slow.
	callInterval = 15 * time.Minute
	// minCalls is the fewest calls in an interval that give a mean. An idle disk may have to spin up for one.
	minCalls = 100
)

// callTimes measures how long the calls of each disk take. One goroutine samples, and any may read.
type callTimes struct {
	began  time.Time
	before map[eggs.DiskID]disk.Calls
	means  atomic.Pointer[map[eggs.DiskID]time.Duration] // of the last interval
}

// sample ends the interval if it is over.
func (c *callTimes) sample(now time.Time, disks []blockd.DiskStats) {
	if now.Sub(c.began) < callInterval {
		return
	}
	totals, means := map[eggs.DiskID]disk.Calls{}, map[eggs.DiskID]time.Duration{}
	for _, d := range disks {
		was, known := c.before[d.Disk]
		is := d.Calls
		if calls := int64(is.Reads + is.Writes - was.Reads - was.Writes); known && calls >= minCalls {
			means[d.Disk] = (is.ReadTime + is.WriteTime - was.ReadTime - was.WriteTime) / time.Duration(calls)
		}
		totals[d.Disk] = is
	}
	c.began = now
	c.before = totals
	c.means.Store(&means)
}

func (c *callTimes) mean(d eggs.DiskID) time.Duration {
	if means := c.means.Load(); means != nil {
		return (*means)[d]
	}
	return 0
}
