//go:build nfs

package nfs

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// nfsSpillMax is the export's --spill-max, in bytes.
const nfsSpillMax = 16 << 20

// nfsServer is a cluster with an ordinary mount, and one that the kernel exports.
type nfsServer struct {
	c             *cluster.Cluster
	plain, export *cluster.Mount
}

func startNFS(t *testing.T) *nfsServer {
	if os.Getenv("EGGS_TEST_NFS") == "" {
		t.Skip("needs the guest of make kernel-test, since it reconfigures the machine's NFS server")
	}
	s := &nfsServer{c: scenario.StartBelow(t, t.TempDir(), cluster.Config{
		Bin: scenario.Binaries(), Nodes: 1, Args: []string{"--reserve", "1MiB", "--block-services", "6"},
	})}
	scenario.Run(t, s.c, "mkdir", "/once", "/change")
	scenario.Run(t, s.c, "policy", "set", "/change", "files=changeable")
	setKernel(t, "sys/fs/leases-enable", "0")
	var err error
	s.plain, err = s.c.Mount("--dir-timeout", "0")
	require.NoError(t, err)
	s.export, err = s.c.Mount("--export", t.TempDir()+"/handles", "--spill-max", fmt.Sprint(nfsSpillMax))
	require.NoError(t, err)
	s.start(t, "sync")
	t.Cleanup(func() {
		if s.stop(t); t.Failed() {
			t.Log(scenario.Sh(t, "tail -n 30 %s.log", s.export.Dir))
		}
	})
	return s
}

func setKernel(t *testing.T, file, value string) {
	t.Helper()
	require.NoError(t, os.WriteFile("/proc/"+file, []byte(value+"\n"), 0))
}

func (s *nfsServer) start(t *testing.T, option string) {
	// insecure admits the unprivileged port of proxyNFS.
	scenario.Sh(t, "exportfs -o rw,%s,insecure,no_subtree_check,mountpoint,no_root_squash,fsid=0 127.0.0.1:%s",
		option, s.export.Dir)
	setKernel(t, "fs/nfsd/nfsv4leasetime", "10")
	setKernel(t, "fs/nfsd/nfsv4gracetime", "10")
	setKernel(t, "sys/fs/nfs/nlm_grace_period", "10")
	setKernel(t, "fs/nfsd/portlist", "tcp 2049")
	setKernel(t, "fs/nfsd/threads", "8")
}

func (s *nfsServer) stop(t *testing.T) {
	setKernel(t, "fs/nfsd/threads", "0")
	scenario.Sh(t, "exportfs -au; exportfs -f")
}

// restart is an orderly restart of the server and its mount.
func (s *nfsServer) restart(t *testing.T) {
	s.stop(t)
	s.export.Close()
	require.NoError(t, s.export.Start())
	s.start(t, "sync")
}

// crash kills the daemon, and then does what systemd does.
func (s *nfsServer) crash(t *testing.T) {
	s.export.Kill()
	s.restart(t)
}

// nfsClient is a mount of the kernel's client. Its paths end with a slash.
type nfsClient struct {
	*testing.T
	*nfsServer
	version    string
	nfs, local string // a new changeable directory, through NFS and on the ordinary mount
	path       string // that directory in the cluster
}

// run runs a test for each version of NFS. With write=wait, a write(2) is sent and stays uncommitted.
func (s *nfsServer) run(t *testing.T, name, options string, test func(nfsClient)) {
	for _, version := range []string{"3", "4.2"} {
		t.Run(name+"/"+version, func(t *testing.T) {
			dir, source, path := t.TempDir(), "127.0.0.1:/", "/change/"+name+version+"/"
			options := "addr=127.0.0.1,port=2049,proto=tcp,nosharecache,vers=" + version + "," + options
			if version == "3" {
				source, options = "127.0.0.1:"+s.export.Dir, options+",nolock"
			}
			require.NoError(t, os.Mkdir(s.plain.Dir+path, 0o755))
			require.NoError(t, unix.Mount(source, dir, "nfs", 0, options))
			t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
			test(nfsClient{t, s, version, dir + path, s.plain.Dir + path, path})
		})
	}
}

func (c nfsClient) ok(err error) {
	c.Helper()
	require.NoError(c, err)
}

func (c nfsClient) fails(err error, want unix.Errno) {
	c.Helper()
	if !errors.Is(err, want) {
		c.Errorf("got %v, want %v", err, want)
	}
}

func (c nfsClient) put(path, data string) {
	c.Helper()
	c.ok(os.WriteFile(path, []byte(data), 0o644))
}

func (c nfsClient) has(path, want string) {
	c.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		c.Errorf("%s has %d bytes %.20q (%v), want %d bytes %.20q", path, len(got), got, err, len(want), want)
	}
}

func (c nfsClient) open(path string, flags int) *os.File {
	c.Helper()
	f, err := os.OpenFile(path, flags, 0o644)
	c.ok(err)
	c.Cleanup(func() { f.Close() })
	return f
}

// writeUncommitted leaves bytes with the server until commit calls fsync(2). That takes another process, since each
// child of this one would close the descriptor, and so commit them.
func (c nfsClient) writeUncommitted(path, data string) (commit func() error) {
	dd := exec.Command("dd", "of="+path, "conv=fsync", "bs=64k", "status=none")
	in, err := dd.StdinPipe()
	c.ok(err)
	c.ok(dd.Start())
	_, err = io.WriteString(in, data)
	c.ok(err)
	wait.Until(c, "the writes reach the server", func() bool {
		st, err := os.Stat(c.export.Dir + c.path + filepath.Base(path))
		return err == nil && st.Size() == int64(len(data))
	})
	return func() error { return errors.Join(in.Close(), dd.Wait()) }
}

// evict makes the server close its cached files, and the kernel forget their inodes.
func (c nfsClient) evict() {
	scenario.Sh(c.T, "exportfs -f")
	time.Sleep(time.Second) // files are closed in the background
	for range 3 {
		setKernel(c.T, "sys/vm/drop_caches", "2")
	}
}

func noise(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(data) // it never fails
	return string(data)
}
