package health

import (
	"time"

	"eggsfs/internal/safety"
)

// restoreHold notes that a restored cluster does not reclaim space yet.
func (e *diagnosis) restoreHold() {
	if until := safety.HeldUntil(e.facts, e.Now); until != 0 {
		e.Notes = append(e.Notes, "garbage collection and rebalancing are paused after a restore, until "+
			until.Std().UTC().Format(time.DateTime)+" UTC; if there is no newer backup, resume them with "+
			"'eggs cluster set retire-after=1h'")
	}
}
