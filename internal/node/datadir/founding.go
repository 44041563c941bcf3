package datadir

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/node/probe"
)

// foundsCluster reports whether a node with a new data directory and seeds creates a cluster instead of joining one. It
// does if it is the first seed and nothing indicates that the cluster exists, so all nodes can have the same seeds.
// With --create-cluster the node decides later, when it listens: see Dir.CreateCluster.
func (s Setup) foundsCluster(ctx context.Context, id *Identity) bool {
	if b := s.Config.Bootstrap; b.CreateCluster || b.KeyFrom != nil || !keyFileMissing(id) || !s.isFirstSeed(ctx, id) {
		return false
	}
	return !slices.ContainsFunc(id.OtherSeeds(ctx, s.Config.Join), func(seed string) bool {
		return probe.Accepts(ctx, s.Config.Network, seed)
	})
}

func (s Setup) isFirstSeed(ctx context.Context, id *Identity) bool {
	return len(s.Config.Join) > 0 && id.IsOwnAddress(ctx, s.Config.Join[0])
}

// OtherSeeds returns the addresses of --join that are not this node's.
func (id *Identity) OtherSeeds(ctx context.Context, seeds []string) []string {
	return slices.DeleteFunc(slices.Clone(seeds), func(seed string) bool { return id.IsOwnAddress(ctx, seed) })
}

// CreateCluster makes a node that has not joined a cluster the first node of a new one.
func (d *Dir) CreateCluster() error {
	first := d.Identity().clone()
	if err := first.newCluster(); err != nil {
		return err
	}
	if err := refuseSecondCluster(first); err != nil {
		return err
	}
	return d.Update(func(id *Identity) bool {
		id.First, id.Cluster, id.Groups = true, first.Cluster, first.Groups
		return true
	})
}

// refuseSecondCluster fails if this node is about to create a cluster while one of its disks belongs to another. Its
// data directory is then lost or not mounted, and clients would find an empty file system at the old address.
func refuseSecondCluster(id *Identity) error {
	if !id.First || id.LogExists {
		return nil
	}
	path, cluster := id.DiskOfOtherCluster()
	if path == "" {
		return nil
	}
	return &eggs.Error{Op: "node.Start", Name: id.Data, Kind: eggs.WrongCluster, Err: fmt.Errorf(
		"refusing to create a new cluster, because disk %s belongs to cluster %s: mount the data directory if it "+
			"is missing; if it is lost, rejoin with --join and the cluster's --key-file, or, if no node is "+
			"left, use 'eggs restore FILE --data DIR'", path, cluster)}
}

// DiskOfOtherCluster returns the path and the cluster of a disk that belongs to another cluster than this node, or "".
func (id *Identity) DiskOfOtherCluster() (string, eggs.ClusterID) {
	paths := id.DiskPaths()
	simulated, _ := os.ReadDir(filepath.Join(id.Data, "blocks")) // it is missing in most new directories
	for _, entry := range simulated {
		paths = append(paths, filepath.Join(id.Data, "blocks", entry.Name()))
	}
	for _, path := range paths {
		if d, err := disk.ReadIdentity(path); err == nil && d.Cluster != 0 && d.Cluster != id.ClusterID() {
			return path, d.Cluster
		}
	}
	return "", 0
}
