package raftgroup

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// Some things only real processes can show: a SIGKILL that loses what was not
// synced, a SIGSTOP that leaves sockets open, CPU and memory. So the test binary
// starts itself as nodes, which obey lines on a socket.

const childEnv = "EGGS_RAFTGROUP_CHILD"

func TestMain(m *testing.M) {
	if conf := os.Getenv(childEnv); conf != "" {
		if err := runChild(conf); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

type childConfig struct {
	ID     eggs.NodeID
	Dir    string
	Raft   []string // addresses by node, from node 1 on
	Ctl    string
	Groups int

	Timers   Timers
	Truncate TruncateLimits
	KillAt   string // the step of an installation at which it kills itself
}

type childStat struct {
	Leads   int
	Terms   uint64
	CPU     time.Duration
	RSS     int // KiB
	Threads int
	Hashes  []uint32
	Stats   Stats
	Log     raftlog.Stats
}

func runChild(conf string) error {
	var c childConfig
	if err := json.Unmarshal([]byte(conf), &c); err != nil {
		return err
	}
	runtime.GOMAXPROCS(2)
	ln, err := net.Listen("tcp", c.Raft[c.ID-1])
	if err != nil {
		return err
	}
	var o statestore.Options
	if c.KillAt != "" {
		o.Step = func(_ eggs.GroupID, arrow string) {
			if arrow == c.KillAt {
				_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
				select {}
			}
		}
	}
	h, err := Open(Config{
		Dir: c.Dir, Node: c.ID, Cluster: testClusterID,
		Dial: func(ctx context.Context, to eggs.NodeID) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", c.Raft[to-1])
		},
		Timers: c.Timers, Truncate: c.Truncate,
		state: o, freeSpace: noRoomForArchive,
	})
	if err != nil {
		return err
	}
	ms := map[eggs.GroupID]statestore.Machine{}
	for g := range c.Groups {
		ms[eggs.GroupID(g)] = kvMachine{new(gate)}
	}
	if err := h.AddAll(ms); err != nil {
		return err
	}
	go serveAll(ln, h)
	var ids []eggs.NodeID
	for i := range c.Raft {
		ids = append(ids, eggs.NodeID(i+1))
	}
	h.SetPeers(ids)
	if err := h.BootstrapAll(ids); err != nil && !errors.Is(err, eggs.Exist) {
		return err
	}
	ctl, err := net.Listen("tcp", c.Ctl)
	if err != nil {
		return err
	}
	go func() { // a test that was killed leaves no nodes behind
		_, _ = os.Stdin.Read(make([]byte, 1))
		os.Exit(0)
	}()
	for {
		conn, err := ctl.Accept()
		if err != nil {
			return err
		}
		go obey(h, conn)
	}
}

func obey(h *Host, conn net.Conn) {
	defer conn.Close()
	r := bufio.NewScanner(conn)
	for r.Scan() {
		f := strings.SplitN(r.Text(), " ", 3)
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		fmt.Fprintln(conn, obeyOne(ctx, h, f))
		cancel()
	}
}

func obeyOne(ctx context.Context, h *Host, f []string) string {
	if f[0] == "stat" {
		b, _ := json.Marshal(ownStat(h, len(f) > 1))
		return string(b)
	}
	if f[0] == "load" {
		return loadOwn(h, f[1])
	}
	n, _ := strconv.Atoi(f[1])
	g := h.Group(eggs.GroupID(n))
	switch f[0] {
	case "put":
		if _, err := g.Propose(ctx, []byte(f[2])); err != nil {
			return "error " + strconv.Itoa(int(eggs.KindOf(err)))
		}
		return "ok"
	case "get":
		v, err := g.Read(ctx)
		if err != nil {
			return "error " + strconv.Itoa(int(eggs.KindOf(err)))
		}
		defer v.Close()
		b, _ := v.Get([]byte(f[2]))
		return "ok " + string(b)
	}
	return "error 0"
}

// loadOwn writes to each group that this node leads, one caller a group, for so
// many seconds, and answers the count and the median latency.
func loadOwn(h *Host, secs string) string {
	n, _ := strconv.Atoi(secs)
	end := time.Now().Add(time.Duration(n) * time.Second)
	var mu sync.Mutex
	var took []time.Duration
	var all sync.WaitGroup
	for _, g := range h.Groups() {
		if !g.Leads() {
			continue
		}
		all.Go(func() {
			for time.Now().Before(end) {
				t := time.Now()
				if _, err := g.Propose(context.Background(), make([]byte, 200)); err == nil {
					mu.Lock()
					took = append(took, time.Since(t))
					mu.Unlock()
				}
			}
		})
	}
	all.Wait()
	slices.Sort(took)
	return fmt.Sprint(len(took), " ", took[len(took)/2].Microseconds())
}

func ownStat(h *Host, hashes bool) childStat {
	var s childStat
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	s.CPU = time.Duration(u.Utime.Nano() + u.Stime.Nano())
	b, _ := os.ReadFile("/proc/self/status")
	for line := range strings.Lines(string(b)) {
		f := strings.Fields(line)
		switch f[0] {
		case "VmRSS:":
			s.RSS, _ = strconv.Atoi(f[1])
		case "Threads:":
			s.Threads, _ = strconv.Atoi(f[1])
		}
	}
	for _, g := range h.Groups() {
		if g.Leads() {
			s.Leads++
		}
		s.Terms += g.raft.CurrentTerm()
		if hashes {
			s.Hashes = append(s.Hashes, g.Hash())
		}
	}
	s.Stats, s.Log = h.Stats(), h.store.log.Stats()
	return s
}

// child is one node process.
type child struct {
	conf childConfig
	cmd  *exec.Cmd
	mu   sync.Mutex
	idle []*ctlConn
}

type ctlConn struct {
	net.Conn
	r *bufio.Reader
}

type processes struct {
	t     testing.TB
	nodes []*child
}

func newProcesses(t testing.TB, n, groups int) *processes {
	t.Helper()
	// On 127.0.0.1 another test may take the port of a child that is down.
	host := fmt.Sprintf("127.%d.%d.3", byte(os.Getpid()>>8), byte(os.Getpid()))
	const raftPorts, ctlPorts = 5900, 5950 // below those that the kernel assigns
	var addrs []string
	for i := range n {
		addrs = append(addrs, fmt.Sprint(host, ":", raftPorts+i))
	}
	ps := &processes{t: t}
	dir := t.TempDir()
	for i := range n {
		c := childConfig{
			ID: eggs.NodeID(i + 1), Raft: addrs, Ctl: fmt.Sprint(host, ":", ctlPorts+i), Groups: groups,
			Dir: filepath.Join(dir, strconv.Itoa(i+1)),
		}
		require.NoError(t, os.Mkdir(c.Dir, 0o700))
		ps.nodes = append(ps.nodes, &child{conf: c})
	}
	t.Cleanup(func() {
		for _, c := range ps.nodes {
			c.kill()
		}
	})
	return ps
}

func (ps *processes) start(cs ...*child) {
	ps.t.Helper()
	for _, c := range cs {
		b, _ := json.Marshal(c.conf)
		c.cmd = exec.Command(os.Args[0])
		c.cmd.Env = append(os.Environ(), childEnv+"="+string(b))
		c.cmd.Stderr = os.Stderr
		_, err := c.cmd.StdinPipe()
		require.NoError(ps.t, err)
		require.NoError(ps.t, c.cmd.Start())
	}
}

func (c *child) kill() {
	if c.cmd != nil {
		_ = c.cmd.Process.Kill()
		_ = c.cmd.Wait()
		c.cmd = nil
	}
	c.mu.Lock()
	for _, x := range c.idle {
		x.Close()
	}
	c.idle = nil
	c.mu.Unlock()
}

// ask sends a line and returns the answer, "" when there is none in time.
func (c *child) ask(line string, limit time.Duration) string {
	c.mu.Lock()
	var x *ctlConn
	if n := len(c.idle); n > 0 {
		x, c.idle = c.idle[n-1], c.idle[:n-1]
	}
	c.mu.Unlock()
	if x == nil {
		conn, err := net.DialTimeout("tcp", c.conf.Ctl, limit)
		if err != nil {
			return ""
		}
		x = &ctlConn{conn, bufio.NewReader(conn)}
	}
	_ = x.SetDeadline(time.Now().Add(limit))
	if _, err := fmt.Fprintln(x, line); err == nil {
		if answer, err := x.r.ReadString('\n'); err == nil {
			c.mu.Lock()
			c.idle = append(c.idle, x)
			c.mu.Unlock()
			return strings.TrimSuffix(answer, "\n")
		}
	}
	x.Close()
	return ""
}

func (c *child) stat(hashes bool) (s childStat) {
	line := "stat"
	if hashes {
		line = "stat hashes"
	}
	_ = json.Unmarshal([]byte(c.ask(line, wait.Limit)), &s)
	return s
}

// put tries nodes in turn until one commits. It returns false when the outcome
// is open at the end.
func (ps *processes) put(g int, entry string, limit time.Duration) bool {
	line := fmt.Sprintf("put %d %s", g, entry)
	for end := time.Now().Add(limit); time.Now().Before(end); {
		for _, c := range ps.nodes {
			if c.ask(line, 500*time.Millisecond) == "ok" {
				return true
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	return false
}

// writable writes to every group and returns how long that took.
func (ps *processes) writable() time.Duration {
	ps.t.Helper()
	start := time.Now()
	var all sync.WaitGroup
	slots := make(chan struct{}, 64)
	for g := range ps.nodes[0].conf.Groups {
		all.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			if !ps.put(g, "w=1", wait.Limit) {
				ps.t.Errorf("group %d is not writable", g)
			}
		})
	}
	all.Wait()
	return time.Since(start)
}

func (ps *processes) get(g int, key string) (value string) {
	ps.t.Helper()
	wait.Until(ps.t, fmt.Sprintf("group %d serves a read", g), func() bool {
		return slices.ContainsFunc(ps.nodes, func(c *child) (ok bool) {
			value, ok = strings.CutPrefix(c.ask(fmt.Sprintf("get %d %s", g, key), wait.Limit), "ok ")
			return ok
		})
	})
	return value
}

func (ps *processes) sameHashes() {
	ps.t.Helper()
	wait.NoError(ps.t, "equal replicas", func() error {
		ps.writable() // the last entry tells what the one before it was
		ps.writable()
		first := ps.nodes[0].stat(true).Hashes
		for _, c := range ps.nodes[1:] {
			if other := c.stat(true).Hashes; len(other) != c.conf.Groups || !slices.Equal(first, other) {
				return fmt.Errorf("node 1 has %x, node %s has %x", first, c.conf.ID, other)
			}
		}
		return nil
	})
}
