package whole

import (
	"errors"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
)

// keepAliveStep is less than the life of an idle session.
const keepAliveStep = 58 * time.Minute

// skip moves all clocks ahead. Timers do not advance, so the job writes in place of its keep-alives. That is costly, so
// its machine is suspended for long skips. It stays awake for a day while its files are at risk: otherwise the
// repair of their archived checkpoint would hide that open files get none.
func (y *years) skip(d time.Duration) {
	j := y.job
	if j == nil {
		y.skipClocks(d)
		return
	}
	for ; d > 0; d -= keepAliveStep {
		needsRepair := d <= day && len(y.defects) == 0 && j.risk() != nil
		if d > day/4 && !needsRepair {
			j.suspend(d)
			return
		}
		y.skipClocks(min(d, keepAliveStep))
		j.continueUpload()
		j.appendToStream(1)
	}
}

// suspend skips time without keep-alives. The job wakes often enough for its checkpoint to be retained.
func (j *job) suspend(d time.Duration) {
	const step = jobRetention - day
	j.endUpload()
	for ; d > 0; d -= step {
		j.skipClocks(min(d, step))
		j.appendToStream(1)
	}
	j.startUpload()
}

// checkRestore loses all metadata, after the versions around an automatic backup have been thinned.
func (y *years) checkRestore() {
	y.event("---- restore")
	y.startJob()
	const lead = 5 * time.Second
	due := y.newestBackup().Taken.Add(time.Hour)
	y.skip(due.Sub(y.began) - y.age() - lead)
	var file string
	saved := y.job.changeAround(func() {
		time.Sleep(lead)
		file = y.newestBackup().Path
	})
	y.skip(2 * eggs.ThinAfter)
	y.collect()
	y.job.end()
	y.restoreOn(y.Servers[0], file)
	y.must(y.Ready())
	y.connect()
	y.holds(backupRestores, y.compare(saved...))
	y.checkNoLoss(y.recentSets())
}

// newestBackup waits for an automatic backup that is not overdue.
func (y *years) newestBackup() (newest backup.File) {
	y.await("a backup is made each hour", func() error {
		files, err := backup.List(y.Servers[0].backups, "eggs-auto-")
		y.must(err)
		for _, f := range files {
			if age := y.began.Add(y.age()).Sub(f.Taken); age > -time.Minute && age < time.Hour { // else a clock was wrong
				newest = f
				return nil
			}
		}
		return errors.New("there is none of the last hour")
	})
	return newest
}

func (y *years) endJob() {
	if y.job != nil {
		y.job.end()
	}
}
