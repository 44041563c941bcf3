package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/mtu"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// largeRequest is the size of a request, in bytes, that fills a jumbo frame.
const largeRequest = 16 << 10

// checkPaths tests the way from this machine to the advertised address of each node that the cluster considers alive.
func (cfg Config) checkPaths(ctx context.Context, nodes []*wire.RouteNode) findings {
	each := make([]findings, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		if n.Alive {
			wg.Go(func() { each[i] = cfg.checkPath(ctx, n) })
		}
	}
	wg.Wait()
	return slices.Concat(each...)
}

func (cfg Config) checkPath(ctx context.Context, n *wire.RouteNode) (all findings) {
	conn, err := (&net.Dialer{Timeout: cfg.StepTimeout}).DialContext(ctx, "tcp", n.Address)
	switch {
	case err == nil:
		conn.Close()
		return cfg.CheckMTU(ctx, n.Address)
	case !errors.Is(err, syscall.ECONNREFUSED): // such a node has just stopped, which the status reports
		all.add(Fail, health.AdvertiseAdvice, "node %s advertises %s, which this machine can't reach: %s",
			display.ShortID(n.Id), n.Address, innermost(err))
	}
	return all
}

// CheckMTU returns a finding if the node at addr answers only in small packets. It uses KeyFile and StepTimeout.
func (cfg Config) CheckMTU(ctx context.Context, addr string) []Finding {
	if host, _, _ := net.SplitHostPort(addr); net.ParseIP(host).IsLoopback() {
		return nil
	}
	if !mtu.Mismatch(func(network wire.Network) error { return cfg.exchangeLarge(ctx, network, addr) }) {
		return nil
	}
	what := fmt.Sprintf("large packets are lost between this machine and %s, and small ones are not: "+
		"an MTU mismatch", addr)
	return []Finding{{Fail, what, mtu.Advice}}
}

// exchangeLarge sends a node a large request that has a large answer. Nodes of every version serve it.
func (cfg Config) exchangeLarge(ctx context.Context, network wire.Network, addr string) error {
	key, err := auth.LoadKey(cmp.Or(cfg.KeyFile, client.FindKeyFile()))
	if err != nil {
		return err
	}
	conf, err := key.ClientTLS(auth.Identity{}, wire.ALPNRPC)
	if err != nil {
		return err
	}
	conf.DynamicRecordSizingDisabled = true // the first record must fill a jumbo frame
	ctx, cancel := progress.WithTimeout(ctx, cfg.StepTimeout)
	defer cancel()
	conn, err := wire.Dial(ctx, wire.DialConfig{
		Addr: addr, Hello: wire.NewHello(0, 0, eggs.BuildVersion),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return wire.DialTLS(ctx, network, addr, conf)
		},
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	request := &wire.GetNodeStatus{GroupsOnly: true, Members: make([]byte, largeRequest)}
	err = conn.Call(ctx, wire.MethodNodeStatus, request, &wire.NodeStatus{})
	if errors.Is(err, eggs.Permission) { // for a confined key the refusal is the answer
		return nil
	}
	return err
}
