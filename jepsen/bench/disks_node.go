package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/promtool"
	"eggsfs/jepsen/slowdisk"
)

const (
	repairedBytes = "eggsfs_upkeep_repaired_bytes_total"
	exerciseLimit = 8 * time.Second // a node needs a few seconds to measure its disks and to announce that
)

// diskNode is a cluster of one node on emulated disks.
type diskNode struct {
	rig
	bin, class string
	set        *slowdisk.Set
}

func diskRoot(d *slowdisk.Disk) string { return filepath.Join(d.Dir, "eggs") }

func (n *diskNode) start(ctx context.Context, set *slowdisk.Set) (_ *running, err error) {
	n.set, n.dir = set, filepath.Join(set.Memory, "cluster")
	args := []string{"--reserve=64MiB", "--scrub-rate=1KiB"} // the scrub must not disturb
	for _, d := range set.Disks {
		arg := "--disk=" + diskRoot(d)
		if n.class != "" {
			arg += ",class=" + n.class
		}
		args = append(args, arg)
	}
	if n.Cluster, err = cluster.New(cluster.Config{Bin: n.bin, Dir: n.dir, Nodes: 1, Args: args}); err != nil {
		return nil, err
	}
	if err := n.startNode(ctx); err != nil {
		n.close()
		return nil, err
	}
	return &running{end: n.close, mount: func() (system, func(), error) { return n.viaMount("mount", "mount:") }}, nil
}

// startNode turns the delays on first, because a node measures its disks.
func (n *diskNode) startNode(ctx context.Context) error {
	if err := n.set.Dilate(1); err != nil {
		return err
	}
	return n.Start(ctx)
}

// stop stops the node, and has the file systems write all that they have postponed.
func (n *diskNode) stop() error {
	if err := n.Node(0).Stop(); err != nil {
		return err
	}
	return n.set.Checkpoint()
}

// restart also makes the node forget what was read, since it treats a second read differently.
func (n *diskNode) restart(ctx context.Context) error {
	if err := errors.Join(n.set.Dilate(0), n.stop()); err != nil {
		return err
	}
	if err := n.startNode(ctx); err != nil || n.class != "" {
		return err
	}
	return n.exercise(ctx)
}

// exercise reads from the devices until the node has measured them, as one that has run for a while has. Older nodes
// never do, so it ends after exerciseLimit.
func (n *diskNode) exercise(ctx context.Context) error {
	c, err := n.Client(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for end := time.Now().Add(exerciseLimit); time.Now().Before(end); {
		measured := 0
		for _, d := range c.Routes().GetDisks() {
			if d.Seeks {
				measured++
			}
		}
		if measured == len(n.set.Disks) {
			break
		}
		if err := n.set.ReadRandomSectors(); err != nil {
			return err
		}
	}
	return nil
}

func (n *diskNode) eggs(ctx context.Context, args ...string) error {
	_, err := n.Eggs(ctx, args...)
	return err
}

func (n *diskNode) metric(name string) (float64, error) {
	s, err := promtool.Get(map[string]string{"node": n.Node(0).HTTP})
	return s.Sum(name), err
}

// erase destroys a tree. It kills the node, so that the postponed writes count, but not those of a shutdown.
func (n *diskNode) erase(ctx context.Context, path string) error {
	err := errors.Join(n.eggs(ctx, "rm", "-r", path), n.eggs(ctx, "gc", "--now", "--yes", path))
	n.Node(0).Kill()
	return errors.Join(err, n.set.Checkpoint())
}

// loseDisk takes a disk away, and returns its id once the node has noticed.
func (n *diskNode) loseDisk(ctx context.Context) (string, error) {
	root := diskRoot(n.set.Disks[0])
	identity, err := os.ReadFile(filepath.Join(root, "identity"))
	if err != nil {
		return "", err
	}
	id := regexp.MustCompile(`(?m)^disk (\S+)`).FindSubmatch(identity)
	if id == nil {
		return "", fmt.Errorf("the identity of %s names no disk", root)
	}
	if err := os.Rename(root, root+".lost"); err != nil {
		return "", err
	}
	for backoff.Sleep(ctx, time.Second) {
		if out, err := n.Eggs(ctx, "disk", "list"); err != nil || bytes.Contains(out, []byte("not served")) {
			return string(id[1]), err
		}
	}
	return "", fmt.Errorf("wait for the loss of %s: %w", root, ctx.Err())
}

// rebuild retires a lost disk, and waits until its blocks are rebuilt.
func (n *diskNode) rebuild(ctx context.Context, disk string) error {
	if err := n.eggs(ctx, "disk", "retire", "--lost", disk); err != nil {
		return err
	}
	for before := 0.0; backoff.Sleep(ctx, 2*time.Second); {
		repaired, err := n.metric(repairedBytes)
		if err != nil {
			return err
		}
		if repaired > 0 && repaired == before {
			if out, err := n.Eggs(ctx, "status"); err != nil || bytes.Contains(out, []byte(" 0 degraded")) {
				return err
			}
		}
		before = repaired
	}
	return fmt.Errorf("rebuild disk %s: %w", disk, ctx.Err())
}
