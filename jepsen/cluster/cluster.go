// Package cluster runs a cluster of the real binaries: nodes, mounts, an S3 gateway, and the eggs command.
//
// The nodes are on loopback addresses, or in a network that package netns makes, which can be broken.
// The data directories, logs and mount points are in one directory.
package cluster

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/internal/procs"
	"eggsfs/jepsen/netns"
)

// Limits of what a cluster under test may take, on a busy machine.
const (
	ReadyLimit = 120 * time.Second // from start to "ready"
	stopLimit  = 60 * time.Second  // from SIGTERM to exit
	mountLimit = 90 * time.Second
)

// MaxNodes is how many nodes a cluster can have had in all.
const MaxNodes = 9

// Config says what to run.
type Config struct {
	Bin      string                  // directory of the binaries
	Dir      string                  // directory for data, logs and mount points
	Nodes    int                     // 1 to MaxNodes
	Voters   int                     // of each group; 0: as the binaries have it
	Args     []string                // more flags for every eggsnode
	NodeArgs func(node int) []string // and for one node, from 0; may be nil
	Env      []string                // more environment for every process
	Timeout  time.Duration           // how long a call of Client may wait; default 10 s
	// Network has each node in a network namespace, so that the network between them can be broken. It needs root.
	Network bool
	// Beside is another cluster, whose network this one shares. Close that one last.
	Beside *Cluster
	// In is an existing network for the nodes. Its owner closes it after the cluster.
	In *netns.Network
}

// Cluster is a cluster of processes.
type Cluster struct {
	cfg Config
	net *netns.Network // nil: loopback addresses

	mu      sync.Mutex
	nodes   []*Node
	mounts  []*Mount
	gateway *procs.Process // nil: none was started
	opened  int            // clients so far
}

// New prepares a cluster; nothing runs yet.
func New(cfg Config) (*Cluster, error) {
	if cfg.Nodes < 1 || cfg.Nodes > MaxNodes {
		return nil, fmt.Errorf("cluster.New: %d nodes, must be 1 to %d", cfg.Nodes, MaxNodes)
	}
	cfg.Timeout = cmp.Or(cfg.Timeout, 10*time.Second)
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return nil, err
	}
	c := &Cluster{cfg: cfg, net: cfg.In}
	if cfg.Beside != nil {
		c.net = cfg.Beside.net
	} else if cfg.Network && cfg.In == nil {
		var err error
		if c.net, err = netns.NewNetwork(); err != nil {
			return nil, err
		}
	}
	for range cfg.Nodes {
		if _, err := c.Add(); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// SetBin replaces Config.Bin for all programs, from their next start on. No other call may be in progress.
func (c *Cluster) SetBin(bin string) {
	c.cfg.Bin = bin
	for _, n := range c.Nodes() {
		n.Bin = bin
	}
}

// Network is what can be broken between the nodes; nil on loopback addresses.
func (c *Cluster) Network() *netns.Network { return c.net }

// Add prepares one more node, which joins the others when it is started.
func (c *Cluster) Add() (*Node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := len(c.nodes)
	if i >= MaxNodes {
		return nil, fmt.Errorf("cluster.Add: there are %d nodes already", i)
	}
	n := &Node{
		c: c, Index: i, Bin: c.cfg.Bin, Args: slices.Clone(c.cfg.Args),
		Data: filepath.Join(c.cfg.Dir, fmt.Sprintf("node%d", i+1)),
	}
	n.log = n.Data + ".log"
	if c.cfg.NodeArgs != nil {
		n.own = c.cfg.NodeArgs(i)
	}
	var err error
	if c.net != nil {
		n.Net = c.net.Nodes()
		n.Addr, n.HTTP, err = c.net.Add()
	} else if n.Addr, err = FreeAddr(); err == nil {
		n.HTTP, err = FreeAddr()
	}
	if err != nil {
		return nil, err
	}
	c.nodes = append(c.nodes, n)
	return n, nil
}

// Node returns the i-th node, from 0.
func (c *Cluster) Node(i int) *Node { return c.Nodes()[i] }

// Nodes returns all of them, those that were removed included.
func (c *Cluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Key is the cluster's key file.
func (c *Cluster) Key() string { return filepath.Join(c.cfg.Dir, "cluster.key") }

// Addrs is the address of every node that is not removed.
func (c *Cluster) Addrs() []string {
	var a []string
	for _, n := range c.Nodes() {
		if !n.Removed() {
			a = append(a, n.Addr)
		}
	}
	return a
}

// Start starts every node that does not run and waits until all are ready.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.Nodes() {
		if n.Removed() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.WaitReady(ctx)
}

// WaitReady waits until every running node has said that it is ready.
func (c *Cluster) WaitReady(ctx context.Context) error {
	for _, n := range c.Nodes() {
		if n.Removed() {
			continue
		}
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Close unmounts and kills everything that runs, and removes the network.
func (c *Cluster) Close() {
	c.mu.Lock()
	mounts := c.mounts
	c.mounts = nil
	c.mu.Unlock()
	c.KillGateway()
	for _, m := range mounts {
		m.Close()
	}
	for _, n := range c.Nodes() {
		n.Kill()
	}
	if c.net != nil && c.cfg.Beside == nil && c.cfg.In == nil {
		c.net.Close()
	}
}

// Client opens the client library; the caller closes it. Each client asks another node first, and then hears from
// that one how the cluster is. Every other one leases directories, as mounts do.
func (c *Cluster) Client(ctx context.Context) (*client.Client, error) {
	addrs := c.Addrs()
	c.mu.Lock()
	first, lease := c.opened%len(addrs), c.opened%2 == 1
	c.opened++
	c.mu.Unlock()
	addrs = append(addrs[first:], addrs[:first]...)
	return client.Open(ctx, client.Config{Addrs: addrs, KeyFile: c.Key(), Timeout: c.cfg.Timeout, Lease: lease})
}

// ClientFlags are the flags with which the eggs command finds the cluster.
func (c *Cluster) ClientFlags() []string {
	return []string{"--cluster", strings.Join(c.Addrs(), ","), "--key-file", c.Key()}
}

// Eggs runs the eggs command against the cluster and returns its standard output.
func (c *Cluster) Eggs(ctx context.Context, args ...string) ([]byte, error) {
	return c.EggsOf(ctx, c.cfg.Bin, args...)
}

// EggsOf is Eggs with the command in the directory bin.
func (c *Cluster) EggsOf(ctx context.Context, bin string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "eggs"), append(c.ClientFlags(), args...)...)
	cmd.WaitDelay = time.Second
	var out, talk bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.Env = &out, &talk, c.env()
	if err := cmd.Run(); err != nil {
		return out.Bytes(), fmt.Errorf("eggs %s: %w: %s%s", strings.Join(args, " "), err,
			tail(out.Bytes()), tail(talk.Bytes()))
	}
	return out.Bytes(), nil
}

// StartEggs starts the eggs command at an endpoint of the cluster's network, and appends its messages to a log. The
// caller ends it.
func (c *Cluster) StartEggs(endpoint int, log string, args ...string) (*procs.Process, error) {
	return procs.Start(procs.Command{
		Name: "eggs", Path: filepath.Join(c.cfg.Bin, "eggs"), Args: append(c.ClientFlags(), args...), Env: c.env(),
		Log: log, Within: func(start func() error) error { return c.net.Within(endpoint, start) },
	})
}

// env is the environment of the cluster's programs. They do not read the user's settings file.
func (c *Cluster) env() []string {
	return append(append(os.Environ(), "EGGS_SETTINGS="+os.DevNull), c.cfg.Env...)
}

// tail is the end of an output, for an error.
func tail(b []byte) []byte { return b[max(0, len(b)-procs.Tail):] }
