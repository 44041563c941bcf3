package recovery

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// TestUnpluggedDisks: all disks of a running node vanish, become absent, stay away through a restart, and return. No
// call on a hard mount fails, and nothing is lost. Reads used to get EIO and closes ENOSPC, a synced output got no name,
// and `undelete --lost` replaced intact files.
func TestUnpluggedDisks(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 1)
	data := t.TempDir() + "/data"
	mnt := scenario.Mount(t, c)
	scenario.Sh(t, "head -c 3M /dev/urandom >%s; cd %s; mkdir changeable; echo older >input", data, mnt)
	scenario.Run(t, c, "policy", "set", "/changeable", "files=changeable")
	scenario.Sh(t, "cd %s; cp %[2]s input; cp %[2]s changeable/log", mnt, data)
	mnt = scenario.Mount(t, c) // it has nothing cached
	const create = `exec 3>%s/%s; dd if=%s bs=1M conv=fsync >&3; echo; read; %s`
	synced := startPaused(t, create, mnt, "synced", data, "")
	jobs := []*pausedJob{
		startPaused(t, create, mnt, "output", data, "dd if="+data+" bs=1M conv=fsync >&3"),
		startPaused(t, "echo; read; cmp %s %s/input", data, mnt),
		startPaused(t, "echo; read; dd if=%s of=%s/changeable/log bs=1M oflag=append conv=notrunc,fsync", data, mnt),
	}

	disks := c.Node(0).Data + "/blocks"
	require.NoError(t, os.Rename(disks, disks+".unplugged"))
	for _, j := range jobs {
		j.resume()
	}
	makeAbsent(t, c)
	synced.resume()
	synced.succeeds()
	require.NoError(t, c.Node(0).Stop())
	scenario.StartNode(t, c.Node(0))
	scenario.WaitOutput(t, c, "unavailable: too few blocks are reachable", "status")
	scenario.Run(t, c, "undelete", "--lost", "/")

	require.NoError(t, os.Rename(disks+".unplugged", disks))
	for _, j := range jobs {
		j.succeeds()
	}
	scenario.Sh(t, `cd %s; cmp %[2]s input; cmp %[2]s synced
		cat %[2]s %[2]s | cmp - output; cat %[2]s %[2]s | cmp - changeable/log`, scenario.Mount(t, c), data)
}

// makeAbsent shortens retire-after, and waits until all disks are absent.
func makeAbsent(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	scenario.Run(t, c, "cluster", "set", "retire-after=5s")
	scenario.WaitEggs(t, c, "all disks are absent", func(out string) bool {
		return strings.Count(out, `"absent"`) == strings.Count(out, `"id"`)
	}, "-o", "json", "disk", "list")
}

// pausedJob is a script that has printed a line, and waits for one. The test must not have its files open: each process
// that the test starts would wait for the disks when it closes them.
type pausedJob struct {
	t      *testing.T
	cmd    *exec.Cmd
	input  io.Writer
	stderr bytes.Buffer
}

func startPaused(t *testing.T, format string, a ...any) *pausedJob {
	t.Helper()
	j := &pausedJob{t: t, cmd: exec.CommandContext(t.Context(), "bash", "-ec", fmt.Sprintf(format, a...))}
	j.cmd.Stderr = &j.stderr
	output, err := j.cmd.StdoutPipe()
	require.NoError(t, err)
	j.input, err = j.cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, j.cmd.Start())
	if _, err := output.Read(make([]byte, 1)); err != nil {
		j.succeeds()
		t.Fatalf("%s has not paused: %v", j.cmd, err)
	}
	return j
}

func (j *pausedJob) resume() {
	_, err := io.WriteString(j.input, "\n")
	require.NoError(j.t, err)
}

func (j *pausedJob) succeeds() {
	j.t.Helper()
	if err := j.cmd.Wait(); err != nil {
		j.t.Fatalf("%s: %v\n%s", j.cmd, err, &j.stderr)
	}
}
