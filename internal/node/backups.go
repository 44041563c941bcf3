package node

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// Defaults and limits of automatic backups.
const (
	DefaultBackupInterval = time.Hour
	DefaultBackupKeep     = 24
	// minBackupInterval is the resolution of the time in a backup's name.
	minBackupInterval = time.Second
	// backupsOff, as the directory, turns them off.
	backupsOff = "off"
	// backupStopTime is how long a stopping node waits for a backup to remove its temporary file. A longer wait means
	// that the folder's file system hangs.
	backupStopTime = 2 * time.Second
)

func (c *Config) checkBackups() error {
	if c.BackupInterval != 0 && c.BackupInterval < minBackupInterval {
		return invalid("--backup-interval %s: must be at least %s", c.BackupInterval, minBackupInterval)
	}
	if c.BackupKeep < 0 {
		return invalid("--backup-keep %d: must be at least 1", c.BackupKeep)
	}
	return nil
}

// rememberBackups updates the identity's schedule with the settings that were given.
func (id *identity) rememberBackups(c *Config) error {
	if c.BackupDir == backupsOff {
		id.Backup = nil
		return nil
	}
	s := *cmp.Or(id.Backup, &backup.Schedule{Interval: DefaultBackupInterval, Keep: DefaultBackupKeep})
	if c.BackupDir != "" {
		var err error
		if s.Dir, err = filepath.Abs(c.BackupDir); err != nil {
			return err
		}
	}
	s.Interval, s.Keep = cmp.Or(c.BackupInterval, s.Interval), cmp.Or(c.BackupKeep, s.Keep)
	switch {
	case s.Dir != "":
		id.Backup = &s
	case c.BackupInterval != 0 || c.BackupKeep != 0:
		return invalid("--backup-interval and --backup-keep need --backup-dir: without it no backup is made")
	}
	return nil
}

// addBackupSettings adds the schedule to remembered settings, by the names of the flags.
func (id *identity) addBackupSettings(m map[string]string) {
	if s := id.Backup; s != nil {
		m["backup-dir"], m["backup-keep"] = s.Dir, strconv.Itoa(s.Keep)
		m["backup-interval"] = display.Duration(s.Interval)
	}
}

// openBackups makes the scheduler of automatic backups, if the node has a directory for them.
func (n *Node) openBackups() error {
	if s := n.identity.Backup; s != nil {
		source := backup.Online{Client: n.client, Clock: func() time.Time { return n.clock.Now().Std() }, Temp: s.Dir}
		n.backups = backup.NewScheduler(*s, source, n.identity.cluster(), n.id, n.events.add)
		remember := func(mountPoint string) error {
			n.mu.Lock()
			defer n.mu.Unlock()
			if err := n.ctx.Err(); err != nil { // the data folder may have another owner by now; see runBackups
				return err
			}
			s.MountPoint = mountPoint
			return n.identity.save(n.cfg.Data)
		}
		n.backups.CheckFolder = (&backupVolume{
			dir: s.Dir, data: n.cfg.Data, mountPoint: s.MountPoint, remember: remember, event: n.events.add,
		}).check
	}
	return nil
}

// runBackups makes automatic backups from when the node is ready. It returns after ctx has ended even if the scheduler
// hangs in a system call.
func (n *Node) runBackups(ctx context.Context) {
	if n.backups == nil {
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
		n.backups.Run(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(backupStopTime):
		n.log.Warn("stopping although the backup folder does not respond", "dir", n.backupStatus().Dir)
	}
}

// backupStatus returns nil if the node makes no automatic backups.
func (n *Node) backupStatus() *wire.BackupStatus {
	if n.backups == nil {
		return nil
	}
	return n.backups.Status()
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
			What:  fmt.Sprintf("automatic backups of node %s fail: %s", node, b.Error),
			Doing: last + "; the node retries every minute: check that the folder is mounted, writable and not full",
		}
	case b.GetOverdue():
		return &wire.Problem{
			What:  fmt.Sprintf("the automatic backup of node %s is overdue: %s", node, last),
			Doing: "check that the node is ready and that the folder's file system responds",
		}
	}
	return nil
}
