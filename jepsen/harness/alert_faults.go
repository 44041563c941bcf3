package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/lossy"
	"eggsfs/jepsen/ondisk"
	"eggsfs/jepsen/promtool"
)

// alertFault is a way to break a cluster, and the alerts that it must raise: these and no others.
type alertFault struct {
	name, about string
	alerts      []string
	inject      func(context.Context, *brokenCluster) error // returns when the nodes' metrics show it
}

const fillTime = 24 * time.Hour // until disks that fill up are full: less than the alert's three days

var alertFaults = []alertFault{
	{"none", "all is well, under load", nil, nil},
	{
		"disk-slow", "one disk of six takes 300 ms for each call",
		[]string{"EggsDiskSlow"},
		func(_ context.Context, c *brokenCluster) error {
			c.disks[0].SetFault(&lossy.Fault{Calls: lossy.All, Match: "a/", Delay: 300 * time.Millisecond})
			return nil
		},
	},
	{
		"disk-eio", "one disk of six can't be read or written",
		[]string{"EggsDiskFailed"},
		func(ctx context.Context, c *brokenCluster) error {
			c.disks[0].SetFault(&lossy.Fault{Calls: lossy.All, Match: "a/", Errno: syscall.EIO})
			return errors.Join(c.await(ctx, "eggsfs_disk_failed", 1), c.quiesce(ctx))
		},
	},
	{
		"disks-full", "2 % of the disks are free",
		[]string{"EggsDisksFull"},
		func(_ context.Context, c *brokenCluster) error {
			for _, d := range c.disks {
				d.SetSpace(diskSize, diskSize/50)
			}
			return nil
		},
	},
	{
		"disks-fill-up", "the disks will be full in a day",
		[]string{"EggsDisksFillUp"},
		func(_ context.Context, c *brokenCluster) error {
			c.during = func() {
				for _, d := range c.disks {
					d.SetSpace(diskSize, diskFree-uint64(diskFree/fillTime.Seconds()*alertPeriod.Seconds()))
				}
			}
			return nil
		},
	},
	{
		"folder-fills-up", "a tenth of one node's data directory is free",
		[]string{"EggsDataFolderFull"},
		func(ctx context.Context, c *brokenCluster) error {
			c.data[0].SetSpace(diskSize, diskSize/10)
			return c.await(ctx, "eggsfs_node_data_short", 1)
		},
	},
	{
		"folders-full", "no data directory has free space",
		[]string{"EggsDataFolderFull", "EggsRequestsFail"},
		func(ctx context.Context, c *brokenCluster) error {
			for _, d := range c.data {
				d.SetSpace(diskSize, 1<<20)
			}
			return errors.Join(c.await(ctx, "eggsfs_node_data_short", alertNodes),
				c.await(ctx, "eggsfs_request_failures_total", 10))
		},
	},
	{
		"clock-jump", "one node's clock is an hour ahead",
		[]string{"EggsClockWrong"},
		func(ctx context.Context, c *brokenCluster) error {
			return errors.Join(c.setClock(2, time.Hour), c.await(ctx, "eggsfs_node_clock_wrong", 1),
				c.await(ctx, "eggsfs_node_groups_led", eggs.Groups), c.quiesce(ctx))
		},
	},
	{
		"kill-one", "one node of three is killed",
		[]string{"EggsNodeDown"},
		func(ctx context.Context, c *brokenCluster) error {
			c.Node(2).Kill()
			return errors.Join(c.await(ctx, "eggsfs_nodes_down", 2), // as each of two says
				c.await(ctx, "eggsfs_node_groups_led", eggs.Groups), c.quiesce(ctx))
		},
	},
	{
		"kill-majority", "two nodes of three are killed",
		[]string{"EggsNodeDown", "EggsNoMajority"},
		func(ctx context.Context, c *brokenCluster) error {
			c.end() // requests would fail, which is another alert
			c.Node(1).Kill()
			c.Node(2).Kill()
			return errors.Join(c.await(ctx, "eggsfs_nodes_down", 2), c.await(ctx, "eggsfs_node_groups_leaderless", 1))
		},
	},
	{
		"kill-all", "all nodes are killed",
		[]string{"EggsNoMajority"},
		func(_ context.Context, c *brokenCluster) error {
			for _, n := range c.Nodes() {
				n.Kill()
			}
			return nil
		},
	},
	{
		"rot-blocks", "a bit flips in each block of three disks: more than parity makes up for",
		[]string{"EggsFilesUnreadable", "EggsSpansLost"},
		func(ctx context.Context, c *brokenCluster) (err error) {
			c.end()
			if c.before, err = promtool.Get(c.web()); err != nil {
				return err
			}
			for _, d := range c.disks {
				dir := ondisk.Dir{Lossy: d}
				blocks, err := dir.Blocks()
				for _, b := range blocks {
					if strings.HasPrefix(b.Path, "a/") {
						err = errors.Join(err, dir.FlipBit(b.Path, 8*b.Offset+4*b.Size))
					}
				}
				if err != nil {
					return err
				}
			}
			for i := range filesEach {
				_ = c.readFile(ctx, fmt.Sprint("0-", i)) // it tells the nodes which blocks are bad
			}
			return errors.Join(c.await(ctx, "eggsfs_upkeep_lost_spans_total", 1),
				c.await(ctx, "eggsfs_unsafe_files", 1))
		},
	},
	{
		"schedule-ends", "a directory that has a snapshot schedule is removed",
		[]string{"EggsSnapshotOverdue"},
		func(ctx context.Context, c *brokenCluster) error {
			dir, err := c.client.Mkdir(ctx, eggs.Root, "scheduled", client.CreateOptions{Mode: 0o755})
			if err != nil {
				return err
			}
			return errors.Join(c.client.ScheduleSnapshots(ctx, dir.ID, client.SnapshotPeriod{Name: "weekly", Keep: 1}),
				c.await(ctx, "eggsfs_named_snapshots", 1), c.client.Rmdir(ctx, eggs.Root, "scheduled"),
				c.await(ctx, "eggsfs_snapshot_schedules_suspended", 1))
		},
	},
	{
		"mirror-stops", "a volume follows a source, and nothing runs its mirror",
		[]string{"EggsMirrorLagging"},
		func(ctx context.Context, c *brokenCluster) error {
			for _, command := range [][]string{
				{"volume", "make", "/replica"},
				{"mirror", "follow", "--max-lag", "1s", "/replica", c.Node(0).Addr + "/load"},
			} {
				if out, err := c.Eggs(ctx, command...); err != nil {
					return fmt.Errorf("%v: %s: %w", command, out, err)
				}
			}
			return c.await(ctx, "eggsfs_mirror_lag_seconds", 15) // by then the series has its path
		},
	},
	{
		"drain-stuck", "a disk is drained, and no other can take its blocks",
		[]string{"EggsRepairStuck"},
		func(ctx context.Context, c *brokenCluster) (err error) {
			if c.before, err = promtool.Get(c.web()); err != nil {
				return err
			}
			out, err := c.Eggs(ctx, "disk", "list", "-o", "json")
			var disks []struct{ ID string }
			if err = errors.Join(err, json.Unmarshal(out, &disks)); err != nil || len(disks) == 0 {
				return fmt.Errorf("no disk to drain: %s: %w", out, err)
			}
			go func() { _, _ = c.Eggs(ctx, "disk", "drain", disks[0].ID) }() // it waits until the disk is empty
			return c.await(ctx, "eggsfs_upkeep_repair_failures_total", 1)
		},
	},
}
