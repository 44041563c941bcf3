package storecmd

import (
	"context"
	"io"
	"testing"
)

// TestFailedRunsWarn: a job could fail or hang for three days before the status said so. A run is a letter: it fails,
// succeeds, is killed, or hangs and then succeeds. A capital is one after which the status warns.
func TestFailedRunsWarn(t *testing.T) {
	for _, runs := range []string{"ffFFs", "ffsffs", "HFs", "sHs", "kkFs", "kkkKs"} {
		file, warns := t.TempDir()+"/"+failedRunsName, false
		for i, run := range runs {
			f := &failedRuns{file: file, mark: func(_ context.Context, failing bool) { warns = failing }}
			f.begin(t.Context())
			switch run {
			case 'f', 'F':
				f.end(t.Context(), io.EOF)
			case 'H':
				f.noteHang(t.Context())
				f.end(t.Context(), nil)
			case 's':
				f.end(t.Context(), nil)
			}
			if warns != (run < 'a') {
				t.Errorf("after %s the warning is %v", runs[:i+1], warns)
			}
		}
	}
}
