package basics

import (
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

func freePort(t *testing.T) string {
	t.Helper()
	addr, err := cluster.FreeAddr()
	require.NoError(t, err)
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	return port
}

// startDev starts "eggs dev" with a mount, and returns a function that stops it with a signal. SIGHUP is repeated,
// as by a terminal that closes.
func startDev(t *testing.T, data, mnt, port string, signal syscall.Signal) (interrupt func()) {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer out.Close()
	output := func() string {
		text, _ := os.ReadFile(out.Name())
		return string(text)
	}
	dev := exec.Command(filepath.Join(scenario.Binaries(), "eggs"), "dev", "--nodes", "1", "--data", data,
		"--mount", mnt, "--port", port, "--http-port", freePort(t))
	dev.Stdout, dev.Stderr = out, out
	require.NoError(t, dev.Start())
	interrupt = func() {
		if dev.ProcessState != nil {
			return
		}
		require.NoError(t, dev.Process.Signal(signal))
		if signal == syscall.SIGHUP {
			wait.Until(t, "eggs dev stops", func() bool { return strings.Contains(output(), "stopping") })
			require.NoError(t, dev.Process.Signal(signal))
		}
		if err := dev.Wait(); err != nil {
			t.Errorf("eggs dev: %v\n%s", err, output())
		}
	}
	t.Cleanup(interrupt)
	wait.Until(t, "eggs dev is ready", func() bool { return strings.Contains(output(), "Ctrl-C stops") })
	return interrupt
}

// Ctrl-C of "eggs dev" shuts a busy mount down before the nodes. Open files are saved, and their names are free again.
func TestDevSavesOpenFiles(t *testing.T) { testDevSavesOpenFiles(t, syscall.SIGINT) }

// The second SIGHUP of a closing terminal killed "eggs dev", so that the nodes stopped before the mount.
func TestDevSurvivesHangup(t *testing.T) {
	_, stop := signal.NotifyContext(t.Context(), syscall.SIGHUP) // under nohup(1), children would ignore it
	defer stop()
	testDevSavesOpenFiles(t, syscall.SIGHUP)
}

func testDevSavesOpenFiles(t *testing.T, signal syscall.Signal) {
	// Not parallel: a process that another test forks would hold the open files too.
	needs.Mount(t)
	data, mnt, port := t.TempDir(), t.TempDir(), freePort(t)
	eggs := scenario.Binaries() + "/eggs --key-file " + data + "/cluster.key --cluster 127.0.0.1:" + port
	interrupt := startDev(t, data, mnt, port, signal)
	scenario.Sh(t, "%s/eggs dev --data %s --port %s 2>&1 | grep 'is running there'", scenario.Binaries(), data, port)
	scenario.Sh(t, "%[1]s mkdir /changeable; %[1]s policy set /changeable files=changeable", eggs)
	for name, content := range map[string]string{"changeable/f": "published", "once": "unfinished", "empty": ""} {
		f, err := os.OpenFile(filepath.Join(mnt, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		require.NoError(t, err)
		defer f.Close()
		_, err = f.WriteString(content)
		require.NoError(t, err)
	}
	interrupt()
	// A mount that outlived the nodes would save its files after the restart, and pass the check below.
	log, err := os.ReadFile(filepath.Join(data, "mount.log"))
	require.NoError(t, err)
	if !strings.Contains(string(log), "msg=unmounted") {
		t.Fatalf("eggs dev exited before the mount had shut down:\n%s", log)
	}
	startDev(t, data, mnt, port, syscall.SIGINT)
	got := scenario.Sh(t,
		"cd %s; %s undelete /once &>/dev/null; set -C; echo free > empty; cat changeable/f once empty", mnt, eggs)
	if want := "publishedunfinishedfree"; got != want {
		t.Errorf("after the restart the files hold %q, want %q", got, want)
	}
}
