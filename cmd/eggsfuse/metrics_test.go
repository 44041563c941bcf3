package main

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/pflag"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// A bad address is refused at once, by an error that names the flag.
func TestMetricsAddress(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	for _, addr := range []string{"5000", "host", "127.0.0.1:none", "127.0.0.1:70000", taken.Addr().String()} {
		var s settings
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.addFlags(f)
		err := f.Parse([]string{"--metrics", addr, "/m"})
		if err == nil {
			err = s.read(f, f.Args())
		}
		if err == nil {
			_, err = s.listenMetrics()
		}
		if err == nil || !strings.Contains(err.Error(), "--metrics "+addr+": ") {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

// A mount answers Prometheus, and eggs top, as long as it is there.
func TestMetricsServed(t *testing.T) {
	needs.Mount(t)
	held, err := net.Listen("tcp", "127.0.0.1:0") // keeps the kernel from giving the port to another socket
	require.NoError(t, err)
	defer held.Close()
	addr := strings.Replace(held.Addr().String(), "127.0.0.1", "127.0.0.2", 1)
	dir := t.TempDir()
	if code, out := eggsfuse(t, "memory", "eggsfuse", "--metrics", addr, "host", dir); code != exitOK {
		t.Fatalf("%d: %s", code, out)
	}
	defer func() {
		if err := syscall.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	}()
	if _, err := os.Stat(dir + "/sub"); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/metrics":   `eggsfs_mount_request_seconds_count{operation="lookup"} `,
		"/api/mount": `"name":"eggsfs_mount_read_bytes_total"`,
	} {
		resp, err := http.Get("http://" + addr + path)
		require.NoError(t, err)
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s: %v, %s", path, err, text)
		}
	}
}
