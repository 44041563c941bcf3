package statuscmd

import (
	"strings"
	"testing"

	"eggsfs/internal/mount/mountctl"
)

// TestRemedyForGoneDirectory: the status advised to set the policy of a directory that had been removed.
func TestRemedyForGoneDirectory(t *testing.T) {
	dir := t.TempDir()
	for _, x := range []struct {
		refusal mountctl.Refusal
		want    string
	}{
		{mountctl.Refusal{Reason: mountctl.WriteOnce, Path: []byte(dir + "/f")}, "eggs policy set " + dir},
		{mountctl.Refusal{Reason: mountctl.WriteOnce}, "eggs policy set DIRECTORY"},
		{mountctl.Refusal{Reason: mountctl.WriteOnce, Path: []byte(dir + "/gone/f")}, "removed or renamed"},
		{mountctl.Refusal{Reason: mountctl.Quota, Path: []byte(dir + "/gone/f")}, "removed or renamed"},
	} {
		if got := remedyOf(x.refusal, goneDirs([]mountctl.Refusal{x.refusal})); !strings.Contains(got, x.want) {
			t.Errorf("%s: %q, want %q", x.refusal.Path, got, x.want)
		}
	}
}
