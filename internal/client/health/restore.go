package health

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// restoreHold notes that a restored cluster does not reclaim space yet, and warns if the hold ends unconfirmed.
func (e *diagnosis) restoreHold() {
	if note := HoldNote(e.facts, e.Now); note != "" {
		e.Notes = append(e.Notes, note)
		if e.Safety.GetLost().GetFiles() > 0 {
			e.Notes = append(e.Notes, "files count as lost until the disks that their blocks have moved to are back, "+
				"including those added after the backup: delete none before all disks are attached")
		}
	} else if safety.RestoreUnconfirmed(e.facts) {
		e.warn(ofCluster(CodeRestoreUnconfirmed), "confirm it with 'eggs cluster set retire-after=1h'",
			"the restore is not confirmed, so retire-after=never applies, and no dead disk is rebuilt")
	}
}

// HoldNote says what is paused after a restore, and how to resume it. It returns "" if nothing is paused.
func HoldNote(facts *wire.Facts, now eggs.Time) string {
	until := safety.HeldUntil(facts, now)
	if until == 0 {
		return ""
	}
	return "garbage collection and rebalancing are paused after a restore, until " +
		until.Std().UTC().Format(time.DateTime) + " UTC; if there is no newer backup, resume them with " +
		"'eggs cluster set retire-after=1h', which confirms the restore and ends its retire-after=never"
}
