package client

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/auth"
	"eggsfs/wire"
)

// keyFile dials with the key that a file has now. So a mount gets another key, for instance when its own was revoked,
// without being mounted again.
type keyFile struct {
	path string
	key  *auth.Key // what the file has
	by   func(ctx context.Context, addr, alpn string) (net.Conn, error)

	mu   sync.Mutex
	seen os.FileInfo // of the file when it was read last
}

func newKeyFile(path string, network wire.Network) (*keyFile, error) {
	if network == nil {
		network = wire.Machine
	}
	f := &keyFile{path: path}
	f.seen, _ = os.Stat(path) // LoadKey says what is wrong
	var err error
	if f.key, err = auth.LoadKey(path); err != nil {
		return nil, err
	}
	if abs, err := filepath.Abs(path); err == nil { // the program may change its folder
		f.path = abs
	}
	f.by, err = dialer(network, f.key, 0)
	return f, err
}

// look reads the key if the file has changed. As long as it can't be read, the last key counts. The file's state is
// taken before, so that a change in between is seen the next time.
func (f *keyFile) look() {
	f.mu.Lock()
	defer f.mu.Unlock()
	now, err := os.Stat(f.path)
	if err != nil || f.seen != nil && os.SameFile(now, f.seen) && now.Size() == f.seen.Size() &&
		now.ModTime().Equal(f.seen.ModTime()) {
		return
	}
	if key, err := auth.LoadKey(f.path); err == nil {
		f.key.Replace(key)
		f.seen = now
	}
}

// renewKey has the cluster's key sign this client's certificate again, if one signed it that is being replaced. When
// the file can't be written, the new certificate is good for as long as this program runs.
func (c *Client) renewKey() {
	f := c.keyFile
	if f == nil {
		return
	}
	old := f.key.Outdated(c.Routes().GetKey())
	if old == nil {
		return
	}
	var next *auth.Key
	msg, err := c.CallNode(c.ctx, c.currentMap().anyNode(0), wire.MethodRenewKey, &wire.RenewKey{Certificate: old},
		func() wire.Message { return &wire.RenewKeyReply{} })
	if err == nil {
		r := msg.(*wire.RenewKeyReply)
		if err = r.Error.AsError(); err == nil {
			next, err = f.key.Renewed(r.Certificate, r.Authority)
		}
	}
	if err == nil {
		err = next.Save(f.path)
		f.key.Replace(next)
	}
	if err != nil {
		c.log.Warn("the cluster's key is being replaced, and the file of this one is not renewed", "err", err)
	}
}

// dial is Options.Dial.
func (f *keyFile) dial(ctx context.Context, addr, alpn string) (net.Conn, error) {
	f.look()
	return f.by(ctx, addr, alpn)
}

// acceptsKey reports whether a node accepts a connection that is made with key.
func (c *Client) acceptsKey(ctx context.Context, node eggs.NodeID, key *auth.Key) (bool, error) {
	nodes := c.Routes().GetNodes()
	i := slices.IndexFunc(nodes, func(n *wire.RouteNode) bool { return n.Id == uint64(node) })
	if i < 0 {
		return false, eggs.E("", eggs.Unavailable, "its address is not known")
	}
	dial, err := dialer(c.o.Network, key, 0)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.withSlack(dialTimeout))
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

// KeyFileInfo describes a key file. It holds no secret.
type KeyFileInfo struct {
	Path     string
	ID       string // of the key; during a rotation, of the new one
	Role     string // client or reader; "" for the cluster's own key
	Name     string // of a key with a role
	Rotating bool   // the file still accepts the key that is being replaced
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
		info.Role, info.Name = who.Role.String(), who.Name
	}
	return info, nil
}
