package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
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
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(reachPause):
		}
	}
}

// connectTimeout limits one attempt to reach the cluster.
func (s *settings) connectTimeout() time.Duration { return cmp.Or(s.timeout, connectTime) }

// try is one attempt to reach the cluster.
func (s *settings) try(ctx context.Context) (client.API, error) {
	ctx, cancel := context.WithTimeout(ctx, s.connectTimeout())
	defer cancel()
	c, err := connect(ctx, client.Config{
		Addrs: s.addrs, KeyFile: s.keyFile, Logger: s.log, Timeout: cmp.Or(s.timeout, client.NoTimeout),
		BlockTLS: s.blockTLS, Lease: true, WriteBehind: s.writeBehind, MountPoint: s.mount.Mountpoint,
	})
	if err != nil {
		return nil, err
	}
	shown := c
	if s.at != 0 {
		shown = c.At(s.at)
	}
	root, err := shown.Walk(ctx, "/"+s.subdir)
	mayAppear := s.subdir == "" && s.at == 0 && client.RootOf(c) == eggs.Root
	for mayAppear && eggs.KindOf(err) == eggs.NotExist && ctx.Err() == nil {
		time.Sleep(newPause) // the cluster has just been made, and its root is about to be
		root, err = shown.Walk(ctx, "/")
	}
	if err == nil && !root.ID.IsDir() {
		err = fmt.Errorf("/%s is not a directory", s.subdir)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s.mount.Client, s.mount.Root, s.mount.RootPath = shown, root.ID, "/"+s.subdir
	if o, ok := c.(client.Operator); ok {
		s.mount.Cluster = eggs.ClusterID(o.Routes().GetCluster())
	}
	return c, nil
}
