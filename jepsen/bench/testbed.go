package main

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/workload"
)

// place is where a process runs: at an endpoint of a network, or without one on loopback.
type place struct {
	net      *netns.Network
	endpoint int
	addr     string // its IP address in the network
}

func (p place) ip() string {
	if p.net == nil {
		return "127.0.0.1"
	}
	return p.addr
}

// within calls f. The sockets and processes that f makes are at the place.
func (p place) within(f func() error) error {
	if p.net == nil {
		return f()
	}
	return p.net.Within(p.endpoint, f)
}

// testbed gives the servers and the clients that are started from now on a network namespace each. All get
// the same congestion control.
func (e *env) testbed() error { return e.testbedOn(netns.NewNetwork) }

func (e *env) testbedOn(newNetwork func() (*netns.Network, error)) error {
	network, err := newNetwork()
	if err != nil {
		return err
	}
	e.undo = append(e.undo, network.Close)
	network.UseCubic()
	for _, p := range []*place{&e.servers, &e.clients} {
		p.net, p.endpoint = network, network.Nodes()
		addr, _, err := network.Add()
		if err != nil {
			return err
		}
		if p.addr, _, err = net.SplitHostPort(addr); err != nil {
			return err
		}
	}
	return nil
}

// testbedCluster is three nodes in the testbed, each in its own namespace, and the group of their clients.
type testbedCluster struct {
	*rig
	group *group
}

func (e *env) testbedCluster(ctx context.Context) (c testbedCluster, err error) {
	if c.group, err = e.group("mount", "EggsFS"); err != nil {
		return c, err
	}
	defer func() {
		if err != nil {
			c.end()
		}
	}()
	c.rig, err = e.prepare(cluster.Config{Nodes: 3, In: e.servers.net, Args: []string{"--block-services", "2"}})
	if err != nil {
		return c, err
	}
	if err := c.Start(ctx); err != nil {
		return c, err
	}
	if _, err := c.Eggs(ctx, "policy", "set", "/", workload.SpanPolicy); err != nil {
		return c, err
	}
	for end := time.Now().Add(startLimit); ; {
		_, err := c.Eggs(ctx, "status", "--exit-code")
		if err == nil || time.Now().After(end) || !backoff.Sleep(ctx, time.Second) {
			return c, err
		}
	}
}

// mount mounts the cluster where the mounts of the other file systems are, so that all use the same link.
func (c testbedCluster) mount() (system, func(), error) {
	return c.group.mount(filepath.Join(c.group.e.bin, "eggsfuse"), func(dir, _ string) []string {
		return []string{"--foreground", "--key-file", c.Key(), strings.Join(c.Addrs(), ","), dir}
	})
}

func (c testbedCluster) end() {
	c.group.end()
	c.close()
}
