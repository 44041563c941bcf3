package node

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/metrics"
	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// backupStopTime is how long a stopping node waits for a backup to remove its temporary file. A longer wait means that
// the folder's file system hangs.
const backupStopTime = 2 * time.Second

// openBackups makes the scheduler of automatic backups, unless they are turned off.
func (n *Node) openBackups() error {
	id := n.dir.Identity()
	if id.BackupsOff {
		return nil
	}
	s := id.BackupSchedule()
	source := backup.Online{Client: n.client, Node: n.id, Clock: func() time.Time { return n.clock.Now().Std() }}
	b := backup.NewScheduler(s, source, id.ClusterID(), n.id, n.events.add)
	b.Paced = !s.Fixed && s.Interval == DefaultBackupInterval // released nodes do not record Fixed
	if s.Dir == "" {
		data := disk.BackingOf(n.cfg.Data)
		b.Disks = func() []backup.Disk { return n.backupDisks(data) }
		b.Turn = n.backupTurn
	} else {
		b.CheckFolder = (&backupVolume{
			dir: s.Dir, data: n.cfg.Data, mountPoint: s.MountPoint, remember: n.rememberBackupMount,
			event: n.events.add,
		}).check
	}
	n.tasks.backups = b
	return nil
}

// hasBackupDir reports whether an operator has chosen the directory. A failure of the default backups is only a
// warning, so that an upgrade does not degrade a cluster whose disks are too small for them.
func (n *Node) hasBackupDir() bool { return n.dir.Identity().Backup != nil }

// rememberBackupMount stores the mount point of the backup directory.
func (n *Node) rememberBackupMount(mountPoint string) error {
	var stopped error
	err := n.dir.Update(func(id *datadir.Identity) bool {
		// After a stop the data folder may have another owner; see runBackups.
		if stopped = n.ctx.Err(); stopped == nil {
			id.Backup.MountPoint = mountPoint
		}
		return stopped == nil
	})
	return cmp.Or(stopped, err)
}

// runBackups makes automatic backups from when the node is ready. It returns after ctx has ended even if the scheduler
// hangs in a system call.
func (n *Node) runBackups(ctx context.Context) {
	if n.tasks.backups == nil {
		return
	}
	select {
	case <-n.ready:
	case <-ctx.Done():
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.tasks.backups.Run(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(backupStopTime):
		n.log.Warn("stopping although the backup folder does not respond", "dir", n.backupStatus().GetDir())
	}
}

// backupStatus returns nil if the node makes no automatic backups.
func (n *Node) backupStatus() *wire.BackupStatus {
	if n.tasks.backups == nil {
		return nil
	}
	return n.tasks.backups.Status()
}

func (n *Node) measureBackups(to metrics.Sink) {
	b := n.backupStatus()
	if b == nil {
		return
	}
	to.Value(metrics.BackupFailing, metrics.Truth(b.Overdue || b.Error != ""))
	if b.Last != 0 {
		to.Value(metrics.BackupAge, time.Since(time.Unix(0, b.Last)).Seconds())
	}
}

// backupProblem returns the problem of a node whose automatic backups fail or are overdue, or nil.
func backupProblem(node string, b *wire.BackupStatus, now time.Time) *wire.Problem {
	last := "there is none in " + b.GetDir()
	if b.GetLast() != 0 {
		last = fmt.Sprintf("the last one in %s is %s old", b.Dir, display.Age(now.Sub(time.Unix(0, b.Last))))
	}
	switch {
	case b.GetError() != "":
		return &wire.Problem{
			Code: "backup-failing", Subject: node,
			What: fmt.Sprintf("automatic backups of node %s fail: %s", node, b.Error),
			Doing: last + "; the node retries: check that the folder is mounted, writable and not full, " +
				"or choose another with --backup-dir",
		}
	case b.GetOverdue():
		return &wire.Problem{
			Code: "backup-overdue", Subject: node,
			What:  fmt.Sprintf("the automatic backup of node %s is overdue: %s", node, last),
			Doing: "check that the node is ready and that the folder's file system responds",
		}
	}
	return nil
}
