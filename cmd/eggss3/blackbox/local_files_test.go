package blackbox

import (
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/mount/nfs"
	"eggsfs/internal/procs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// prepared are the directories that the operator has made with the mode 0755.
var prepared = []string{"data", "disk", "backups", "home", "tmp", "spill", "cache", "state", "store"}

// harmless are the entries that others may read, with the reason.
var harmless = map[string]string{
	"dev": "it has only the fixed names of nodes, logs and keys",
}

// useEverything runs the commands that write local files. $EGGS_CLUSTER is the node, and $DEV another cluster.
const useEverything = `set -eu
eggs mkdir /d
for size in 100 50000 3000000; do head -c $size /dev/urandom | eggs put - /d/$size; done
cat "$MOUNT"/d/* "$MOUNT"/d/* "$MOUNT"/d/* >/dev/null
eggs warm "$MOUNT/d"
eggss3 user add ann --cluster "$EGGS_CLUSTER" --key-file "$EGGS_KEY_FILE"
eggs key make --role client mirror -o mirror.key
eggs key new new.key
eggs backup meta.backup
eggs fsck --metadata --checkpoint fsck.json
eggs status --notify cat --state alert.json
eggs store copy /d "$PWD/store" --job job --state-dir state/job
dev() { eggs --cluster "$DEV" --key-file dev/cluster.key "$@"; }
dev volume make /replica
dev mirror follow /replica "$EGGS_CLUSTER/d"
dev mirror run /replica --source-key-file mirror.key --once
eggs key rotate
`

// TestLocalFilesArePrivate lists all that the programs create on a local disk under the umask 022. Other users of the
// machine may read none of it, unless it is listed as harmless. They could read all blocks, and the logs of eggs dev.
func TestLocalFilesArePrivate(t *testing.T) {
	needs.Mount(t)
	needs.Programs(t, "rclone")
	defer syscall.Umask(syscall.Umask(0o022))
	root, outside := t.TempDir(), t.TempDir()
	t.Chdir(root)
	for _, dir := range append([]string{outside + "/mount"}, prepared...) {
		require.NoError(t, os.Mkdir(dir, 0o755))
	}
	var addrs [4]string
	for i := range addrs {
		var err error
		addrs[i], err = cluster.FreeAddr()
		require.NoError(t, err)
	}
	node, dev, devPage, gateway := addrs[0], addrs[1], addrs[2], addrs[3]
	for name, value := range map[string]string{
		"PATH": binaries + ":" + os.Getenv("PATH"), "HOME": root + "/home", "TMPDIR": root + "/tmp", "DEV": dev,
		"EGGS_CLUSTER": node, "EGGS_KEY_FILE": root + "/data/cluster.key",
		"MOUNT": outside + "/mount",
	} {
		t.Setenv(name, value)
	}
	var started []*procs.Process
	start := func(name, line string) (stop func(), p *procs.Process) {
		words := strings.Fields(os.ExpandEnv(line))
		p, err := procs.Start(procs.Command{
			Name: name, Path: filepath.Join(binaries, words[0]), Args: words[1:], Log: filepath.Join(outside, name+".log"),
		})
		require.NoError(t, err)
		stop = func() {
			p.Signal(syscall.SIGTERM)
			<-p.Done()
		}
		t.Cleanup(stop)
		started = append(started, p)
		return stop, p
	}
	port := func(addr string) string { return addr[strings.LastIndex(addr, ":")+1:] }
	start("dev", "eggs dev --nodes 1 --data dev --port "+port(dev)+" --http-port "+port(devPage))
	stopNode, p := start("node", "eggsnode --data data --disk disk --backup-dir backups --reserve 1MiB --http off --listen "+node)
	require.NoError(t, p.WaitReady(t.Context()))
	stopGateway, p := start("gateway", "eggss3 $EGGS_CLUSTER --key-file $EGGS_KEY_FILE --listen "+gateway)
	require.NoError(t, p.WaitReady(t.Context()))
	stopMount, _ := start("mount", "eggsfuse --foreground --key-file $EGGS_KEY_FILE --spill-dir spill --cache-dir cache "+
		"--log-file mount.log $EGGS_CLUSTER $MOUNT")
	table, err := nfs.OpenTable("nfs.table", 1, eggs.Root, slog.Default()) // an export would need a sysctl of the machine
	require.NoError(t, err)
	defer table.Close()
	wait.Until(t, "the mount and eggs dev are ready", func() bool {
		for _, p := range started {
			if !p.Running() {
				t.Fatal(p.WaitReady(t.Context()))
			}
		}
		mounts, _ := os.ReadFile("/proc/self/mounts")
		log, _ := os.ReadFile(outside + "/dev.log")
		return strings.Contains(string(mounts), outside+"/mount") && strings.Contains(string(log), "Ctrl-C stops")
	})
	sh := func(script string) {
		if out, err := exec.CommandContext(t.Context(), "bash", "-xc", script).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	sh(useEverything)
	checkPrivate(t)
	for _, stop := range []func(){stopMount, stopGateway, stopNode} {
		stop()
	}
	sh("eggsnode --data data --export exported.backup")
	checkPrivate(t)
	for _, pattern := range []string{"disk/*/*", "data/state/*", "cache/*", "mount.log", "nfs.table", "dev/*.log", "store/*"} {
		if found, _ := filepath.Glob(pattern); len(found) == 0 {
			t.Errorf("the programs have not created %s", pattern)
		}
	}
}

// checkPrivate fails for each entry below the working directory that a group or others can reach and read.
func checkPrivate(t *testing.T) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == "." || slices.Contains(prepared, path) {
			return err
		}
		info, err := e.Info()
		if err != nil { // a running program has removed it
			return nil
		}
		t.Logf("%v %s", info.Mode(), path)
		if info.Mode()&0o044 != 0 && harmless[path] == "" {
			t.Errorf("others can read %s, which has the mode %v", path, info.Mode())
		}
		if e.IsDir() && info.Mode()&0o011 == 0 {
			return fs.SkipDir
		}
		return nil
	}))
}

// TestGatewayMarksOldAccounts: a gateway that starts closes the accounts of earlier releases to reader keys. Those
// still list them, and copy the rest of the tree.
func TestGatewayMarksOldAccounts(t *testing.T) {
	needs.Mount(t)
	needs.Root(t)
	s, err := start()
	require.NoError(t, err)
	defer s.close()
	const account = "/.eggss3/users/" + access
	key, copied := filepath.Join(s.dir, "reader.key"), t.TempDir()
	makeKey := []string{"key", "make", "--role", "reader", "alert", "-o", key}
	if s.root != "/" {
		makeKey = append(makeKey, "--volume", s.root)
	}
	_, err = s.Eggs(t.Context(), makeKey...)
	require.NoError(t, err)
	asReader := func(args ...string) string {
		args = append(args, "--cluster", strings.Join(s.Addrs(), ","), "--key-file", key)
		out, _ := exec.CommandContext(t.Context(), filepath.Join(s.bin, "eggs"), args...).CombinedOutput()
		return string(out)
	}
	s.gates[0].kill()
	s.gates[1].kill()
	require.NoError(t, syscall.Removexattr(s.mnt+account, "user.eggsfs.secret"))
	if out := asReader("cat", account); !strings.Contains(out, secret) {
		t.Fatalf("without the mark, a reader gets %q", out)
	}
	require.NoError(t, s.gates[0].start())
	wait.Until(t, "the account is refused", func() bool { return strings.Contains(asReader("cat", account), "holds a secret") })

	s.run(t, nil, "cp", "-a", s.mnt+account, s.mnt+"/copy")
	if out := asReader("cat", "/copy"); !strings.Contains(out, "holds a secret") {
		t.Errorf("of an exact copy, a reader gets %q", out)
	}
	require.NoError(t, os.WriteFile(s.mnt+"/other", []byte("text"), 0o644))
	if out := asReader("ls", "-l", filepath.Dir(account)); !strings.Contains(out, access) {
		t.Errorf("the listing is %q", out)
	}
	out := asReader("get", "-r", "/.", copied)
	_, accountErr := os.Stat(copied + account)
	if _, err := os.Stat(copied + "/other"); err != nil || accountErr == nil || !strings.Contains(out, account) {
		t.Errorf("get -r prints %q; the account: %v; another file: %v", out, accountErr, err)
	}
}
