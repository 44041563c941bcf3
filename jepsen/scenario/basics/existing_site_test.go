package basics

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/lossy"
	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/report"
	"eggsfs/jepsen/scenario"
)

// operatorLimit is how long the operator waits for the harness to print something, on a busy machine.
const operatorLimit = 3 * time.Minute

// site is three nodes whose disks can lose power, and a fourth machine that runs the harness.
type site struct {
	t       *testing.T
	dir     string // open to all users
	cluster *cluster.Cluster
	disks   []*lossy.FS
	machine int
	runs    int
}

// newSite starts a site whose nodes have two disks without a class.
func newSite(t *testing.T) *site {
	return newSiteWith(t, func(*cluster.Node) []string { return []string{"--block-services", "2"} })
}

// newSiteWith starts a site. disks returns the flags for a node's disks; its data directory is mounted by then.
func newSiteWith(t *testing.T, disks func(*cluster.Node) []string) *site {
	needs.Time(t)
	needs.Root(t)
	needs.Mount(t)
	dir, err := os.MkdirTemp("", "eggs-site-")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	require.NoError(t, os.Chmod(dir, 0o777))
	// There any user can run them.
	scenario.Sh(t, "mkdir -m 755 %s/bin; cp %s/eggs{,fuse,jepsen} %[1]s/bin", dir, scenario.Binaries())
	c, err := cluster.New(cluster.Config{
		Bin: scenario.Binaries(), Dir: filepath.Join(dir, "cluster"),
		Nodes: 3, Network: true,
	})
	require.NoError(t, err)
	s := &site{t: t, dir: dir, cluster: c}
	t.Cleanup(func() {
		c.Close()
		for _, d := range s.disks {
			require.NoError(t, d.Close())
		}
	})
	for _, n := range c.Nodes() {
		d, err := lossy.Mount(n.Data, n.Data+".store", fmt.Sprint(netns.FSPrefix, os.Getpid()))
		require.NoError(t, err)
		s.disks = append(s.disks, d)
		n.Args = disks(n)
	}
	require.NoError(t, c.Start(t.Context()))
	s.machine, err = c.Network().AddClient()
	require.NoError(t, err)
	return s
}

// losePower cuts the power of all nodes, and starts them again. chance is as in lossy.FS.PowerLoss.
func (s *site) losePower(chance float64, meanwhile func()) {
	for _, n := range s.cluster.Nodes() {
		n.Pause()
	}
	for i, n := range s.cluster.Nodes() {
		n.Kill()
		_, err := s.disks[i].PowerLoss(chance, uint64(i))
		require.NoError(s.t, err)
	}
	meanwhile()
	for _, n := range s.cluster.Nodes() {
		require.NoError(s.t, n.Start())
	}
}

// runArgs returns the arguments of a run, of which the given ones take precedence.
func (s *site) runArgs(args ...string) []string {
	s.runs++
	return slices.Concat([]string{
		"run", "--cluster", strings.Join(s.cluster.Addrs(), ","), "--key-file", s.cluster.Key(), "--mounts", "1",
		"--time", "5m", "--space", "1GiB", "--pace", "100ms", "--out", filepath.Join(s.dir, fmt.Sprint("out", s.runs)),
	}, args)
}

// startRun starts a run, and waits until it has written some files.
func (s *site) startRun(user *syscall.Credential, args ...string) *harnessProcess {
	if user != nil {
		key := filepath.Join(s.dir, "user.key")
		scenario.Sh(s.t, "install -m 600 -o %d %s %s", user.Uid, s.cluster.Key(), key)
		args = append(args, "--key-file", key)
	}
	h := s.start(user, s.runArgs(args...)...)
	h.await("the workloads are running")
	h.awaitFiles(20)
	return h
}

// harnessProcess is an eggsjepsen, as its operator sees it.
type harnessProcess struct {
	t    *testing.T
	cmd  *exec.Cmd
	done chan struct{}
	log  string
	seen int    // bytes of the log
	out  string // --out
}

func (s *site) start(user *syscall.Credential, args ...string) *harnessProcess {
	log, err := os.CreateTemp(s.dir, "log")
	require.NoError(s.t, err)
	defer log.Close()
	h := &harnessProcess{
		t: s.t, cmd: exec.Command(filepath.Join(s.dir, "bin/eggsjepsen"), args...), done: make(chan struct{}), log: log.Name(),
	}
	for i, arg := range args {
		if arg == "--out" {
			h.out = args[i+1]
		}
	}
	h.cmd.Dir, h.cmd.Stdout, h.cmd.Stderr = s.dir, log, log
	h.cmd.Env = append(os.Environ(), "TMPDIR="+s.dir)
	h.cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user, Setpgid: true}
	require.NoError(s.t, s.cluster.Network().Within(s.machine, h.cmd.Start))
	go func() { _ = h.cmd.Wait(); close(h.done) }()
	s.t.Cleanup(func() {
		h.kill()
		if s.t.Failed() || testing.Verbose() {
			s.t.Logf("%v:\n%s", args, h.output())
		}
	})
	return h
}

func (h *harnessProcess) output() string {
	b, err := os.ReadFile(h.log)
	require.NoError(h.t, err)
	return string(b)
}

// until polls a condition while the process runs.
func (h *harnessProcess) until(what string, holds func() bool) {
	h.t.Helper()
	for limit := time.After(operatorLimit); !holds(); {
		select {
		case <-h.done:
			if !holds() {
				h.t.Fatalf("eggsjepsen has exited before %s", what)
			}
			return
		case <-limit:
			h.t.Fatalf("waited %s for %s", operatorLimit, what)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// await waits for the next output that matches a pattern, and returns its submatches.
func (h *harnessProcess) await(pattern string) (match []string) {
	h.t.Helper()
	re := regexp.MustCompile(pattern + ".*\n")
	h.until(fmt.Sprintf("the output %q", pattern), func() bool {
		text := h.output()[h.seen:]
		if match = re.FindStringSubmatch(text); match != nil {
			h.seen += re.FindStringIndex(text)[1]
		}
		return match != nil
	})
	return match
}

// awaitFiles waits until the ledger has n more files.
func (h *harnessProcess) awaitFiles(n int) {
	h.t.Helper()
	h.awaitFilesIn("", n)
}

// awaitFilesIn waits until the ledger has n more files whose paths begin with a prefix.
func (h *harnessProcess) awaitFilesIn(prefix string, n int) {
	h.t.Helper()
	count := func() int {
		b, _ := os.ReadFile(filepath.Join(h.out, "ledger.jsonl"))
		return bytes.Count(b, []byte(`{"file":{"path":"`+prefix))
	}
	want := count() + n
	h.until(fmt.Sprint(n, " more files"), func() bool { return count() >= want })
}

// interrupt is Ctrl-C, which a terminal sends to the whole process group.
func (h *harnessProcess) interrupt() {
	require.NoError(h.t, syscall.Kill(-h.cmd.Process.Pid, syscall.SIGINT))
}

func (h *harnessProcess) kill() {
	_ = h.cmd.Process.Kill() // it may have exited
	<-h.done
	if h.out != "" {
		_ = syscall.Unmount(filepath.Join(h.out, "mnt1"), syscall.MNT_DETACH) // if it is left
	}
}

// finish checks the exit code and the output, and returns the report if there is one.
func (h *harnessProcess) finish(code int, texts ...string) *report.Report {
	h.t.Helper()
	h.until("its exit", func() bool {
		select {
		case <-h.done:
			return true
		default:
			return false
		}
	})
	for _, text := range texts {
		require.NoError(h.t, cluster.Exit{Code: h.cmd.ProcessState.ExitCode(), Output: h.output()}.Expect(code, text))
	}
	if page := regexp.MustCompile(`report: (.*)`).FindStringSubmatch(h.output()); page != nil {
		return readReport(h.t, page[1])
	}
	return nil
}
