package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/internal/procs"
)

// Node is one eggsnode, running or not.
type Node struct {
	c     *Cluster
	Index int    // from 0
	Net   int    // its endpoint in the cluster's network
	Addr  string // HOST:PORT
	HTTP  string // HOST:PORT
	log   string

	Data string   // its data directory, from the next start on
	Bin  string   // directory of its binary, from the next start on
	Args []string // flags, from the next start on; at first those that every node has
	Env  []string // more environment, from the next start on
	own  []string // flags that only this node has, always

	removed atomic.Bool
	power   sync.Mutex                    // held while the node has no power
	mu      sync.Mutex                    // held while the node is started, and while it is sent a signal
	process atomic.Pointer[procs.Process] // the last one; nil: never started
}

// Name is what reports call it: n1, n2, …
func (n *Node) Name() string { return fmt.Sprintf("n%d", n.Index+1) }

// Log is the file of its standard error, over all starts.
func (n *Node) Log() string { return n.log }

// LogTail is the end of the node's log.
func (n *Node) LogTail() string { return procs.LogTail(n.Log()) }

// Start starts the node if it does not run, and does not wait until it is ready. A node without power starts when it
// has it again.
func (n *Node) Start() error { return n.start(n.flags) }

func (n *Node) start(makeFlags func() ([]string, error)) error {
	n.power.Lock()
	defer n.power.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Running() {
		return nil
	}
	flags, err := makeFlags()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(n.Log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	fmt.Fprintf(log, startLine+"%s %s\n", time.Now().Format(time.RFC3339Nano), strings.Join(flags, " "))
	log.Close()
	cmd := procs.Command{
		Name: n.Name(), Path: filepath.Join(n.Bin, "eggsnode"), Args: flags, Env: append(n.c.env(), n.Env...),
		Log: n.Log(), Within: n.within,
	}
	p, err := procs.Start(cmd)
	if err == nil {
		n.process.Store(p)
	}
	return err
}

// within calls start in the node's network namespace, if it has one.
func (n *Node) within(start func() error) error {
	if n.c.net == nil {
		return start()
	}
	return n.c.net.Within(n.Net, start)
}

// flags are those for the next start. A node that belongs to a cluster knows all that it needs; another one joins,
// but for the first start of the first node, which makes the cluster.
func (n *Node) flags() ([]string, error) {
	a := n.addressFlags()
	_, err := os.Stat(filepath.Join(n.Data, "node.json"))
	switch {
	case err == nil:
	case n.Index == 0 && n.process.Load() == nil:
		if n.c.cfg.Voters > 0 {
			a = append(a, "--replicas", strconv.Itoa(n.c.cfg.Voters))
		}
	default:
		if err := n.c.waitKey(); err != nil {
			return nil, err
		}
		seeds := slices.DeleteFunc(n.c.Addrs(), func(addr string) bool { return addr == n.Addr })
		a = append(a, "--join", strings.Join(seeds, ","))
	}
	return slices.Concat(a, n.Args, n.own), nil
}

// addressFlags say where the node's data, servers and key are.
func (n *Node) addressFlags() []string {
	return []string{"--data", n.Data, "--listen", n.Addr, "--http", n.HTTP, "--key-file", n.c.Key()}
}

// waitKey waits until the first node has made the key.
func (c *Cluster) waitKey() error {
	if _, err := os.Stat(c.Key()); err == nil {
		return nil
	}
	first := c.Node(0).process.Load()
	if first == nil {
		return errors.New("cluster: the first node makes the key, and was never started")
	}
	return first.WaitKey(context.Background(), c.Key(), ReadyLimit)
}

// StartWith starts the node with these flags, now and later, in place of those that all nodes have.
func (n *Node) StartWith(args ...string) error {
	n.mu.Lock()
	n.Args = args
	n.mu.Unlock()
	return n.Start()
}

// WaitReady waits until the node has said that it is ready, for at most ReadyLimit.
func (n *Node) WaitReady(ctx context.Context) error {
	p := n.process.Load()
	if p == nil {
		return fmt.Errorf("%s was never started", n.Name())
	}
	ctx, cancel := context.WithTimeout(ctx, ReadyLimit)
	defer cancel()
	return p.WaitReady(ctx)
}

// Err is how the last process ended; nil while it runs.
func (n *Node) Err() error {
	if p := n.process.Load(); p != nil {
		return p.Err()
	}
	return nil
}

// startLine begins the line that a log has for each start.
const startLine = "---- start "

// Damage is what a node said that ended by itself because its log or state is damaged; empty
// when it runs, was killed, or ended for another reason.
func (n *Node) Damage() string {
	if n.Running() || n.Err() == nil {
		return ""
	}
	for line := range strings.Lines(n.LastLog()) {
		if strings.HasPrefix(line, "eggsnode: ") && strings.Contains(line, "corrupt") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// Running reports whether the process runs, paused or not.
func (n *Node) Running() bool {
	p := n.process.Load()
	return p != nil && p.Running()
}

// Removed reports whether the node was removed from the cluster permanently.
func (n *Node) Removed() bool { return n.removed.Load() }

// SetRemoved says that the node is not to be started again.
func (n *Node) SetRemoved() { n.removed.Store(true) }

// PID is the process's, 0 when it does not run.
func (n *Node) PID() int {
	if p := n.process.Load(); p != nil && p.Running() {
		return p.PID()
	}
	return 0
}

// signal sends s and returns the process; nil when it does not run.
func (n *Node) signal(s syscall.Signal) *procs.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.process.Load()
	if p == nil || !p.Running() {
		return nil
	}
	p.Signal(s)
	return p
}

// Kill is kill -9; it returns when the process is gone.
func (n *Node) Kill() {
	if p := n.signal(syscall.SIGKILL); p != nil {
		<-p.Done()
	}
}

// PowerOff kills the node, and nobody can start it before PowerOn: other faults end whenever they do.
func (n *Node) PowerOff() {
	n.power.Lock()
	n.Kill()
}

// PowerOn ends PowerOff. It starts nothing.
func (n *Node) PowerOn() { n.power.Unlock() }

// Pause is SIGSTOP: the process is there and does nothing.
func (n *Node) Pause() { n.signal(syscall.SIGSTOP) }

// Resume is SIGCONT.
func (n *Node) Resume() { n.signal(syscall.SIGCONT) }

// Stop is SIGTERM; it returns when the process is gone, and how it ended. One SIGTERM: at the second, eggsnode ends
// without handing its leaderships over.
func (n *Node) Stop() error {
	n.mu.Lock()
	p := n.process.Load()
	n.mu.Unlock()
	if p == nil || !p.Running() {
		return nil
	}
	if !p.Stop(stopLimit) {
		return fmt.Errorf("%s did not stop within %s", n.Name(), stopLimit)
	}
	if err := p.Err(); err != nil {
		return fmt.Errorf("%s ended: %w\n%s", n.Name(), err, n.LogTail())
	}
	return nil
}
