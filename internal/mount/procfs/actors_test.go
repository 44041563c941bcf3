package procfs

import (
	"bufio"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/internal/testing/bubble"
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

// The holder of the kernel's cgroup_mutex may be waiting for the mount, so requests go on without their job.
func TestActorsWhileCgroupsAreLocked(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		actors, unlocked := NewActors(), make(chan struct{})
		var reads atomic.Int32
		actors.readCgroups = func(uint32) string {
			reads.Add(1)
			<-unlocked
			return "0::/system.slice/backup.service\n"
		}
		for thread := range uint32(3) {
			if a := actors.Of(1+thread, 7); a.Job != "" || a.UID != 7 || reads.Load() != 1 {
				t.Errorf("got %+v with %d blocked reads, want user 7 without a job, and one read", a, reads.Load())
			}
		}
		close(unlocked)
		time.Sleep(2 * maxActorAge)
		if a := actors.Of(1, 7); a.Job != "backup.service" {
			t.Errorf("afterwards, got %+v", a)
		}
	})
}
