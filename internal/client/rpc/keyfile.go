package rpc

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// KeyFile dials with the current content of a key file, so that a mount picks up a new key, for example after a
// revocation, without a remount.
type KeyFile struct {
	Path string
	Key  *auth.Key // replaced in place when the file changes
	dial DialFunc

	mu   sync.Mutex
	seen os.FileInfo // of the file when it was last read
}

// OpenKeyFile loads the key at path. A nil network is the machine's.
func OpenKeyFile(path string, network wire.Network) (*KeyFile, error) {
	if network == nil {
		network = wire.Machine
	}
	f := &KeyFile{Path: path}
	f.seen, _ = os.Stat(path) // LoadKey reports any error
	var err error
	if f.Key, err = auth.LoadKey(path); err != nil {
		return nil, err
	}
	if abs, err := filepath.Abs(path); err == nil { // the program may change its working directory
		f.Path = abs
	}
	f.dial, err = Dialer(network, f.Key, 0)
	return f, err
}

// Reload reads the key if the file has changed, and keeps the last key while the file is unreadable. It calls stat
// before reading, so a concurrent change is detected the next time.
func (f *KeyFile) Reload() {
	f.mu.Lock()
	defer f.mu.Unlock()
	now, err := os.Stat(f.Path)
	if err != nil || f.seen != nil && os.SameFile(now, f.seen) && now.Size() == f.seen.Size() &&
		now.ModTime().Equal(f.seen.ModTime()) {
		return
	}
	if key, err := auth.LoadKey(f.Path); err == nil {
		f.Key.Replace(key)
		f.seen = now
	}
}

// RenewKey has the cluster sign the certificate in f again if its signing key is being rotated out. If the file cannot
// be written, the new certificate lasts until the program exits.
func (c *Client) RenewKey(f *KeyFile) {
	next, err := c.Renewed(c.ctx, f.Key)
	if next != nil {
		err = next.Save(f.Path)
		f.Key.Replace(next)
	}
	if err != nil {
		c.cfg.Logger.Warn("the cluster's key is being replaced, and the file of this one is not renewed", "err", err)
	}
}

// Renewed returns a restricted key with a new certificate, or nil if its signing key is not being rotated out.
func (c *Client) Renewed(ctx context.Context, key *auth.Key) (*auth.Key, error) {
	old := key.Outdated(c.Map().Routes.GetKey())
	if old == nil {
		return nil, nil
	}
	msg, err := c.CallNode(ctx, c.Map().anyNode(0), wire.MethodRenewKey, &wire.RenewKey{Certificate: old},
		func() wire.Message { return &wire.RenewKeyReply{} })
	if err != nil {
		return nil, err
	}
	r := msg.(*wire.RenewKeyReply)
	if err := r.Error.AsError(); err != nil {
		return nil, err
	}
	return key.Renewed(r.Certificate, r.Authority)
}

// Dial is a DialFunc.
func (f *KeyFile) Dial(ctx context.Context, addr, alpn string) (net.Conn, error) {
	f.Reload()
	return f.dial(ctx, addr, alpn)
}

// Dialer returns a DialFunc that uses certificates issued by key.
func Dialer(network wire.Network, key *auth.Key, self eggs.NodeID) (DialFunc, error) {
	if key == nil {
		return nil, eggs.E("client.New", eggs.Invalid, "neither a key nor a dialer is given")
	}
	if _, err := key.ClientTLS(auth.Identity{Node: self}, wire.ALPNRPC); err != nil {
		return nil, err
	}
	return func(ctx context.Context, addr, alpn string) (net.Conn, error) {
		if alpn == "" {
			return network.Dial(ctx, addr)
		}
		config, err := key.ClientTLS(auth.Identity{Node: self}, alpn) // the key may have been replaced
		if err != nil {
			return nil, err
		}
		return wire.DialTLS(ctx, network, addr, config)
	}, nil
}
