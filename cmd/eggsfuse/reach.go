package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
)

const (
	// connectTime is how long starting waits for a cluster by default: a failover, and then some.
	connectTime = 30 * time.Second
	// bootTime is the same where mount(8) starts it: after a power cut the nodes start at the same time as this
	// machine, and nobody mounts again later.
	bootTime = 5 * time.Minute
	// reachPause lies between two tries that failed at once.
	reachPause = time.Second
	// newPause is the same while a new cluster has no root directory yet, which takes a moment.
	newPause = 50 * time.Millisecond
)

// reach connects to the cluster and finds the directory to show, which it notes in s.mount. While no node answers it
// tries again, for s.wait.
func (s *settings) reach() (client.API, error) {
	ctx, cancel := context.WithTimeout(context.Background(), s.wait)
	defer cancel()
	for said := false; ; {
		c, err := s.try(ctx)
		if err == nil {
			return c, nil
		}
		k := eggs.KindOf(err)
		if s.wait <= s.connectTimeout() || k != eggs.Unavailable && k != eggs.Timeout && k != eggs.NotLeader {
			return nil, err
		}
		if !said {
			said = true
			fmt.Fprintf(display.Stderr, "eggsfuse: the cluster does not answer yet, waiting up to %v: %s\n", s.wait,
				display.ErrorText(err))
		}
		if !backoff.Sleep(ctx, reachPause) {
			return nil, err
		}
	}
}

// connectTimeout limits one attempt to reach the cluster.
func (s *settings) connectTimeout() time.Duration { return cmp.Or(s.timeout, connectTime) }

// try is one attempt to reach the cluster.
func (s *settings) try(ctx context.Context) (client.API, error) {
	ctx, cancel := context.WithTimeout(ctx, s.connectTimeout())
	defer cancel()
	config := client.Config{
		Addrs: s.addrs, KeyFile: s.keyFile, Logger: s.log, Timeout: cmp.Or(s.timeout, client.NoTimeout),
		BlockTLS: s.blockTLS, Lease: true, WriteBehind: s.writeBehind, MountPoint: s.mount.Mountpoint,
		StreamMemory: s.mount.Limits.StreamBytes, NoAtime: s.mount.NoAtime,
	}
	config.Uploads = s.mount.Limits.Uploads
	c, err := connect(ctx, config)
	if err != nil {
		return nil, err
	}
	s.mount.Client = c
	var root client.Attr
	if eggs.IsSnapshotName(s.snapshot) {
		root, err = s.findInSnapshot(ctx, c)
	} else {
		root, err = s.find(ctx, c)
	}
	if err == nil && !root.ID.IsDir() {
		err = fmt.Errorf("/%s is not a directory", s.subdir)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s.mount.Root, s.mount.RootPath = root.ID, "/"+s.subdir
	if o, ok := c.(client.Operator); ok {
		s.mount.Cluster = eggs.ClusterID(o.Routes().GetCluster())
	}
	return c, nil
}

// find returns the directory to show of the live tree or of a past time.
func (s *settings) find(ctx context.Context, c client.API) (client.Attr, error) {
	tree := c
	if s.at != 0 {
		tree, s.mount.At = c.At(s.at), s.at
	}
	root, err := tree.Walk(ctx, "/"+s.subdir)
	mayAppear := s.subdir == "" && s.at == 0 && client.RootOf(c) == eggs.Root
	for mayAppear && eggs.KindOf(err) == eggs.NotExist && ctx.Err() == nil {
		time.Sleep(newPause) // the cluster has just been made, and its root is about to be
		root, err = c.Walk(ctx, "/")
	}
	return root, err
}

// snapshotClient is what findInSnapshot needs of a *client.Client.
type snapshotClient interface {
	FindSnapshot(ctx context.Context, path, name string) (s client.NamedSnapshot, below string, err error)
	InSnapshot(s client.NamedSnapshot) client.API
}

// findInSnapshot returns the directory to show of a named snapshot, and notes the snapshot in s.mount.
func (s *settings) findInSnapshot(ctx context.Context, api client.API) (root client.Attr, err error) {
	c := api.(snapshotClient)
	snapshot, below, err := c.FindSnapshot(ctx, "/"+s.subdir, s.snapshot)
	if err == nil {
		root, err = c.InSnapshot(snapshot).Walk(ctx, below)
	}
	if err != nil {
		return root, fmt.Errorf("--snapshot %s: %w", s.snapshot, err)
	}
	s.mount.Snapshot = &snapshot
	return root, nil
}
