package health

import "testing"

// TestUnconfirmedRestoreOutlastsHold: the note ended with the hold, although dead disks were still not rebuilt.
func TestUnconfirmedRestoreOutlastsHold(t *testing.T) {
	s := sceneOf(4)
	s.Now = 1000
	for retireAfter, want := range map[int64]bool{-999: true, -1001: false, -1: false, 0: false} {
		s.facts.RetireAfterNs = retireAfter
		w := Diagnose(s.Input).Warnings
		if got := len(w) == 1 && w[0].Code == CodeRestoreUnconfirmed; got != want {
			t.Errorf("with %d the warnings are %v", retireAfter, w)
		}
	}
}
