// Package seeds finds out which cluster answers at the driver's addresses. A restore from a backup makes a cluster
// with a new id, and the clients of the old one would wait for it forever.
package seeds

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// askTimeout is how long silent addresses are waited for. A client gives up on an address as soon.
const askTimeout = 2 * time.Second

// Seeds are the addresses of some nodes, and a key with which to ask them.
type Seeds struct {
	Addrs []string
	Key   *auth.Key
}

// Cluster returns the cluster of the first node that answers, or 0 if none does.
func (s Seeds) Cluster(ctx context.Context) eggs.ClusterID {
	cluster, _ := s.ask(ctx, 0) // no node refuses a hello without a cluster as one of another
	return cluster
}

// Check fails if nodes answer, and all of them refuse a client of this cluster. An outage is no error. Only Kind
// WrongCluster proves that the cluster was replaced: Kind Permission may also follow a rotation or a revocation.
func (s Seeds) Check(ctx context.Context, cluster eggs.ClusterID) error {
	_, refusal := s.ask(ctx, cluster)
	switch {
	case refusal == nil || ctx.Err() != nil: // a node of this cluster may have been about to answer
		return nil
	case errors.Is(refusal, eggs.WrongCluster):
		return fmt.Errorf("cluster %s was replaced, as by a restore from a backup: %w", cluster, refusal)
	}
	return fmt.Errorf("no node accepts the key, as after a restore with a new one: update its Secret: %w", refusal)
}

// ask sends a hello as a client of a cluster, or of any. It returns the cluster of the first node that accepts it, or
// else a refusal, if there is one. A refusal of the cluster takes precedence over one of the key.
func (s Seeds) ask(ctx context.Context, cluster eggs.ClusterID) (_ eggs.ClusterID, refusal error) {
	ctx, cancel := progress.WithTimeout(ctx, askTimeout)
	defer cancel()
	type answer struct {
		cluster eggs.ClusterID
		err     error
	}
	answers := make(chan answer, len(s.Addrs))
	for _, addr := range s.Addrs {
		go func() {
			got, err := s.hello(ctx, addr, cluster)
			answers <- answer{got, err}
		}()
	}
	for range s.Addrs {
		switch a := <-answers; {
		case a.err == nil:
			return a.cluster, nil
		case errors.Is(a.err, eggs.WrongCluster), refusal == nil && errors.Is(a.err, eggs.Permission):
			refusal = a.err
		}
	}
	return 0, refusal
}

func (s Seeds) hello(ctx context.Context, addr string, cluster eggs.ClusterID) (eggs.ClusterID, error) {
	conf, err := s.Key.ClientTLS(auth.Identity{}, wire.ALPNRPC)
	if err != nil {
		return 0, err
	}
	conn, err := wire.Dial(ctx, wire.DialConfig{
		Addr: addr, Hello: wire.NewHello(cluster, 0, eggs.BuildVersion),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return wire.DialTLS(ctx, wire.Machine, addr, conf)
		},
	})
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	return eggs.ClusterID(conn.Peer().Cluster), nil
}
