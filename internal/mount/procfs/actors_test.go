package procfs

import (
	"bufio"
	"os/exec"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestActorFollowsExec: a deletion names rm, and not the shell that has opened its output before.
func TestActorFollowsExec(t *testing.T) {
	c := exec.Command("sh", "-c", "echo; read x; exec cat")
	in, err := c.StdinPipe()
	require.NoError(t, err)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	actors, lines := NewActors(), bufio.NewScanner(out)
	for _, want := range []string{"sh", "cat"} {
		lines.Scan()
		if a := actors.Current(uint32(c.Process.Pid), 7); a.Program != want || a.UID != 7 {
			t.Errorf("got %+v, want %s of user 7", a, want)
		}
		_, err = in.Write([]byte("\n\n"))
		require.NoError(t, err)
	}
	in.Close()
	require.NoError(t, c.Wait())
}
