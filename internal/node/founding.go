package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// foundsCluster reports whether a node with a new data directory and seeds creates a cluster instead of joining one. It
// does if it is the first seed and nothing indicates that the cluster exists, so all nodes can have the same seeds.
func (n *Node) foundsCluster(id *identity) bool {
	if !n.isFirstSeed(id) {
		return false
	}
	if _, err := os.Stat(id.KeyFile); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	for _, seed := range n.otherSeeds(id) {
		ctx, cancel := context.WithTimeout(n.ctx, seedLimit)
		conn, err := n.cfg.Network.Dial(ctx, seed)
		cancel()
		if err == nil {
			conn.Close()
			return false
		}
	}
	return true
}

func (n *Node) isFirstSeed(id *identity) bool {
	return len(n.cfg.Join) > 0 && id.isOwnAddress(n.ctx, n.cfg.Join[0])
}

// otherSeeds returns the addresses of --join that are not this node's.
func (n *Node) otherSeeds(id *identity) []string {
	return slices.DeleteFunc(slices.Clone(n.cfg.Join), func(seed string) bool { return id.isOwnAddress(n.ctx, seed) })
}

// isOwnAddress reports whether addr is the address that this node advertises, or one that it listens on.
func (id *identity) isOwnAddress(ctx context.Context, addr string) bool {
	if addr == id.Advertise || addr == id.Listen {
		return true
	}
	host, port, _ := net.SplitHostPort(addr)
	listenHost, listenPort, _ := net.SplitHostPort(id.Listen)
	if port != listenPort {
		return false
	}
	var own []netip.Addr
	if !unspecified(id.Listen) {
		own = resolveHost(ctx, listenHost)
	} else {
		for _, i := range interfaces() {
			own = append(own, i.addrs...)
		}
	}
	found := false
	for _, a := range resolveHost(ctx, host) {
		// Debian gives the machine's own name 127.0.1.1, which no interface lists.
		if slices.Contains(own, a) || a.IsLoopback() && unspecified(id.Listen) {
			found = true
		} else if !a.IsLoopback() {
			return false // a name for several nodes
		}
	}
	return found
}

// resolveHost returns the addresses of a host, or none if they can't be found soon.
func resolveHost(ctx context.Context, host string) []netip.Addr {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a.Unmap()}
	}
	ctx, cancel := context.WithTimeout(ctx, seedLimit)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	return all
}

// refuseSecondCluster fails if this node is about to create a cluster while one of its disks belongs to another. Its
// data directory is then lost or not mounted, and clients would find an empty file system at the old address.
func refuseSecondCluster(id *identity) error {
	if !id.First || id.LogExists {
		return nil
	}
	paths := id.diskPaths()
	simulated, _ := os.ReadDir(filepath.Join(id.Data, "blocks")) // it is missing in most new directories
	for _, entry := range simulated {
		paths = append(paths, filepath.Join(id.Data, "blocks", entry.Name()))
	}
	for _, path := range paths {
		if d, err := disk.ReadIdentity(path); err == nil && d.Cluster != 0 && d.Cluster != id.cluster() {
			return &eggs.Error{Op: "node.Start", Name: id.Data, Kind: eggs.WrongCluster, Err: fmt.Errorf(
				"refusing to create a new cluster, because disk %s belongs to cluster %s: mount the data folder if it "+
					"is missing; if it is lost, rejoin with --join and the cluster's --key-file, or, if no node is "+
					"left, use 'eggs restore'", path, d.Cluster)}
		}
	}
	return nil
}
