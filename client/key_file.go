package client

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// KeyFileInfo describes a key file. It holds no secret.
type KeyFileInfo struct {
	Path     string
	ID       string // of the key; during a rotation, of the new one
	Role     string // client or reader; "" for the cluster's own key
	Name     string // of a key with a role
	Rotating bool   // the file still accepts the key that is being replaced

	Volume eggs.InodeID // to which the key is confined; 0: none
}

// ReadKeyFile describes the key file at path, or for "" the one that FindKeyFile names. Kinds: NotExist, Permission
// and Corrupt.
func ReadKeyFile(path string) (KeyFileInfo, error) {
	if path == "" {
		path = FindKeyFile()
	}
	info := KeyFileInfo{Path: path}
	key, err := auth.LoadKey(path)
	if err != nil {
		return info, err
	}
	info.ID, info.Rotating = key.Young(), key.Only(key.Old()) != nil
	if who := key.Holder(); who.Role != auth.Operator {
		info.Role, info.Name, info.Volume = who.Role.String(), who.Name, who.Volume
	}
	return info, nil
}

// acceptsKey reports whether a node accepts a connection that is made with key.
func (c *Client) acceptsKey(ctx context.Context, node eggs.NodeID, key *auth.Key) (bool, error) {
	nodes := c.Routes().GetNodes()
	i := slices.IndexFunc(nodes, func(n *wire.RouteNode) bool { return n.Id == uint64(node) })
	if i < 0 {
		return false, eggs.E("", eggs.Unavailable, "its address is not known")
	}
	dial, err := rpc.Dialer(c.o.Network, key, 0)
	if err != nil {
		return false, err
	}
	ctx, cancel := progress.WithTimeout(ctx, rpc.DialTimeout)
	defer cancel()
	conn, err := dial(ctx, nodes[i].Address, wire.ALPNRPC)
	if err == nil { // the node has shown a certificate that key has signed
		conn.Close()
		return true, nil
	}
	if eggs.KindOf(err) == eggs.Permission {
		return false, nil
	}
	return false, err
}

// renewKey renews the certificate in the client's key file, if it has one.
func (c *Client) renewKey() {
	if c.keyFile != nil {
		c.rpc.RenewKey(c.keyFile)
	}
}

// HasReaderKey reports whether the client has a key that can change nothing.
func (c *Client) HasReaderKey() bool {
	return c.o.Key != nil && c.o.Key.Holder().Role == auth.Reader
}

// Cookie returns what gives the cluster key access to a file under construction.
func (c *Client) Cookie(id eggs.InodeID) []byte { return c.o.Key.Cookie(id) }
