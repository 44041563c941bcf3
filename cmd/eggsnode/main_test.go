package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/timerslack"
)

// asNode is the variable that makes the test binary run as eggsnode.
const asNode = "EGGSNODE_TEST_MAIN"

func TestMain(m *testing.M) {
	if os.Getenv(asNode) != "" {
		main()
		return
	}
	checkPanics, err := programs.WatchPanics()
	if err != nil {
		log.Fatal(err)
	}
	code := m.Run()
	checkPanics()
	os.Exit(code)
}

// serve runs the test binary as a node until it is ready. stop sends SIGTERM, and expects exit code 0.
func serve(t *testing.T, cmd *exec.Cmd) (stop func()) {
	t.Helper()
	cmd.Env = append(os.Environ(), asNode+"=1")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	late := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
	lines := bufio.NewScanner(out)
	for lines.Scan() && !strings.Contains(lines.Text(), "ready") {
	}
	return func() {
		defer late.Stop()
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Error("a node that was asked to stop:", err)
		}
	}
}

// TestHungBackupVolume: a node neither started nor stopped while the file system of --backup-dir hung.
func TestHungBackupVolume(t *testing.T) {
	needs.Mount(t)
	device, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0) // nobody answers its requests
	require.NoError(t, err)
	defer syscall.Close(device)
	volume := t.TempDir()
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", device)
	require.NoError(t, syscall.Mount("hung", volume, "fuse", 0, options))
	defer func() { require.NoError(t, syscall.Unmount(volume, syscall.MNT_DETACH)) }()
	serve(t, exec.Command(os.Args[0], "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--http", "off",
		"--block-services", "0", "--backup-dir", volume+"/safe"))()
}

// TestNoCoreDump: the unit's LimitCORE=0 does not apply to a handler in kernel.core_pattern, which got the cluster key.
// The kernel gives the files in /proc/PID to root if it would not dump the process.
func TestNoCoreDump(t *testing.T) {
	needs.Root(t)
	const nobody = 65534
	data, err := os.MkdirTemp("", "eggsnode") // the parent of t.TempDir is private
	require.NoError(t, err)
	defer os.RemoveAll(data)
	require.NoError(t, os.Chown(data, nobody, nobody))
	cmd := exec.Command("/proc/self/exe", "--data", data, "--listen", "127.0.0.1:0", "--http", "off",
		"--block-services", "0")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	defer serve(t, cmd)()
	var st syscall.Stat_t
	require.NoError(t, syscall.Stat(fmt.Sprintf("/proc/%d/environ", cmd.Process.Pid), &st))
	if st.Uid != 0 {
		t.Error("the node is dumpable")
	}
}

// TestTimerSlack: a node executes itself again, once, with the same pid, arguments and environment, and then serves
// with the timer slack that keeps Go's runtime from taking a seventh of its CPU time. It also serves when
// another program has the port of its status page.
func TestTimerSlack(t *testing.T) {
	needs.Root(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	cmd := exec.Command(os.Args[0], "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--http", taken.Addr().String())
	defer serve(t, cmd)()
	got, err := os.ReadFile(fmt.Sprintf("/proc/%d/timerslack_ns", cmd.Process.Pid))
	require.NoError(t, err)
	if want := fmt.Sprintln(timerslack.Slack.Nanoseconds()); string(got) != want {
		t.Fatalf("a node has timer slack %s, want %s", got, want)
	}
}

// TestWaitingNode: a node that waits for a seed tells systemd that its start continues, survives the end of its log's
// reader, and stops when it is asked to.
func TestWaitingNode(t *testing.T) {
	seed, err := net.Listen("tcp", "127.0.0.1:0") // it answers nobody
	require.NoError(t, err)
	defer seed.Close()
	dir := t.TempDir()
	_, err = auth.CreateKey(dir + "/key")
	require.NoError(t, err)
	socket := "@eggsnode-test-" + seed.Addr().String() // a path below TMPDIR may be too long
	notify, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	require.NoError(t, err)
	defer notify.Close()
	logged, log, err := os.Pipe()
	require.NoError(t, err)
	logged.Close() // nobody reads
	cmd := exec.Command(os.Args[0], "--data", dir+"/data", "--listen", "127.0.0.1:0", "--http", "off",
		"--join", seed.Addr().String(), "--key-file", dir+"/key")
	cmd.Env = append(os.Environ(), asNode+"=1", "NOTIFY_SOCKET="+socket)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	late := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
	defer late.Stop()
	_ = notify.SetReadDeadline(time.Now().Add(time.Minute))
	b := make([]byte, 1000)
	if n, err := notify.Read(b); err != nil || !strings.HasPrefix(string(b[:n]), "EXTEND_TIMEOUT_USEC=") {
		t.Errorf("systemd hears %q, %v", b[:n], err)
	}
	for range 2 { // before the second attempt the node logs that the first failed
		conn, err := seed.Accept()
		require.NoError(t, err)
		conn.Close()
	}
	_ = cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		t.Error("a node that was asked to stop while it waits:", err)
	}
}
