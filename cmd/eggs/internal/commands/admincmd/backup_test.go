package admincmd

import (
	"fmt"
	"io"
	"os"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/testing/require"
)

// TestBackupToPipe: the name of a backup is not appended to the backup.
func TestBackupToPipe(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer func(was *os.File) { os.Stdout = was }(os.Stdout)
	os.Stdout = w
	require.NoError(t, printBackup(&cli.Options{Quiet: true}, fmt.Sprint("/dev/fd/", w.Fd()), backup.Totals{}))
	w.Close()
	if out, err := io.ReadAll(r); err != nil || len(out) > 0 {
		t.Errorf("%q was appended, %v", out, err)
	}
}
