package peers

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// ConnectedClient is a program that is connected to the cluster. Address, key and times are observed by the nodes; the
// rest is reported by the program.
type ConnectedClient struct {
	Address    string // without the port, which differs for each connection
	Host       string
	Program    string
	PID        int
	Version    string
	Protocol   uint32 // the newest that it supports
	MountPoint string
	NoAtime    bool // as in client.Config

	KeyID, KeyName string // empty for the cluster key
	Role           string

	Since       eggs.Time // of its oldest open connection
	LastRequest eggs.Time // 0: none on its open connections
}

// List queries all nodes for their clients, and returns them without the caller. If unanswered is not
// empty, the list may be incomplete. It needs the cluster key, and fails with Kind Permission for others.
func List(ctx context.Context, c *client.Client) (
	all []ConnectedClient, unanswered map[eggs.NodeID]error, err error,
) {
	listed, err := listConnections(ctx, c, &wire.ListClients{})
	if err != nil {
		return nil, nil, err
	}
	var connections []*wire.ClientConnection
	for _, reply := range listed.ByNode {
		connections = append(connections, reply.Connections...)
	}
	return clientsOf(connections, c.Connection().ProcessID), listed.Unanswered, nil
}

// Connections is what the nodes say about their clients.
type Connections struct {
	ByNode     map[eggs.NodeID]*wire.ListClientsReply
	Unanswered map[eggs.NodeID]error
}

// listConnections sends q to all nodes.
func listConnections(ctx context.Context, c *client.Client, q *wire.ListClients) (listed Connections, err error) {
	ctx, cancel := context.WithTimeout(ctx, client.StatusTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	listed.ByNode = map[eggs.NodeID]*wire.ListClientsReply{}
	listed.Unanswered = map[eggs.NodeID]error{}
	for _, n := range c.Routes().Nodes {
		wg.Go(func() {
			reply, failed := c.CallNode(ctx, eggs.NodeID(n.Id), wire.MethodListClients, q,
				func() wire.Message { return &wire.ListClientsReply{} })
			mu.Lock()
			defer mu.Unlock()
			switch {
			case failed == nil:
				listed.ByNode[eggs.NodeID(n.Id)] = reply.(*wire.ListClientsReply)
			case eggs.KindOf(failed) == eggs.Permission:
				err = rpc.Fail("ConnectedClients", 0, "", failed)
			default:
				listed.Unanswered[eggs.NodeID(n.Id)] = failed
			}
		})
	}
	wg.Wait()
	return listed, err
}

// clientsOf merges the connections that each client has to several nodes. It leaves out the process with the id self.
func clientsOf(connections []*wire.ClientConnection, self uint64) []ConnectedClient {
	type identity struct {
		process, key uint64
		address      string // of a connection that names no process, such as a probe
	}
	var all []ConnectedClient
	index := map[identity]int{}
	slices.SortStableFunc(connections, func(a, b *wire.ClientConnection) int { return cmp.Compare(a.Since, b.Since) })
	for _, conn := range connections {
		x := clientOf(conn)
		id := identity{process: conn.Process.GetId(), key: conn.Key}
		switch id.process {
		case 0:
			id.address = x.Address
		case self:
			continue
		}
		at, ok := index[id]
		if !ok {
			at, index[id], all = len(all), len(all), append(all, x)
		}
		all[at].LastRequest = max(all[at].LastRequest, x.LastRequest)
	}
	slices.SortStableFunc(all, func(a, b ConnectedClient) int { return cmp.Compare(a.Address, b.Address) })
	return all
}

func clientOf(conn *wire.ClientConnection) ConnectedClient {
	p := conn.Process
	x := ConnectedClient{
		Address: conn.Address, Host: p.GetHost(), Program: p.GetProgram(), PID: int(p.GetPid()), Version: conn.Software,
		Protocol: conn.Protocol, NoAtime: p.GetNoatime(),
		MountPoint: string(p.GetMountPoint()), KeyName: conn.KeyName, Role: conn.Role,
		Since: eggs.Time(conn.Since), LastRequest: eggs.Time(conn.LastRequest),
	}
	if host, _, err := net.SplitHostPort(conn.Address); err == nil {
		x.Address = host
	}
	if conn.Key != 0 {
		x.KeyID = auth.KeyID(conn.Key).String()
	}
	return x
}

// ListLoad returns the other clients' connections with their load. Kind Permission without the cluster key.
func ListLoad(ctx context.Context, c *client.Client) (Connections, error) {
	listed, err := listConnections(ctx, c, &wire.ListClients{Load: true})
	for _, reply := range listed.ByNode {
		reply.Connections = slices.DeleteFunc(reply.Connections, func(conn *wire.ClientConnection) bool {
			return conn.Process != nil && conn.Process.Id == c.Connection().ProcessID
		})
	}
	return listed, err
}

// Evict ends a client's registration in a directory or, with dir 0, in all, and returns how many it has ended. It needs
// the cluster key.
func Evict(ctx context.Context, c *client.Client, id client.ClientID, dir eggs.InodeID) (ended int, err error) {
	ended, err = c.Connection().Registrations.Evict(ctx, id, dir, c.Shard)
	return ended, rpc.Fail("Evict", dir, id.String(), err)
}
