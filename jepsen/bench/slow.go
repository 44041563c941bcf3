package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/lossy"
)

const (
	slowTimes  = 100 // times what a read takes: so long takes each call of the slow disk
	slowTrials = 3   // of the rare reads that count, one trial has few
	slowDisks  = 4   // of each node: each twelfth read meets the slow one
)

// slowDisk measures random reads, and a large file written, when all disks are well, and again when one of twelve is a
// hundred times slower. That one is a file system of this process, with and without the delay.
func (e *env) slowDisk(ctx context.Context, part string) (err error) {
	c, err := e.prepare(cluster.Config{
		Nodes: 3, Args: []string{"--block-services", strconv.Itoa(slowDisks)},
		Network: true, // for TLS
	})
	if err != nil {
		return err
	}
	defer c.close()
	disk, err := lossy.Mount(filepath.Join(c.Node(0).Data, "blocks", "00"), filepath.Join(c.dir, "slow"), "eggs-bench")
	if err != nil {
		return err
	}
	defer func() {
		c.Close() // otherwise the disk is in use
		err = errors.Join(err, disk.Close())
	}()
	if err := c.Start(ctx); err != nil {
		return err
	}
	s := c.viaLibrary()
	size := []string{"--stream", strconv.Itoa(e.largeSum()), "--dirs", "1"}
	normal, err := e.slowTrials(ctx, s, size, "all disks well")
	if err != nil {
		return err
	}
	delay := time.Duration(slowTimes * median(normal.p50) * float64(time.Millisecond))
	disk.SetFault(&lossy.Fault{Calls: lossy.Read | lossy.Write | lossy.Sync, Delay: delay})
	slow, err := e.slowTrials(ctx, s, size, fmt.Sprintf("each call of one disk takes %s", delay))
	if err != nil {
		return err
	}
	if disk.Hits() == 0 {
		return errors.New("nothing met the slow disk")
	}
	for _, x := range []struct {
		key, label string
		slowResults
	}{{"slow.none", "all disks well", normal}, {"slow.one", "one of 12 disks 100 × slower", slow}} {
		e.rep.add(Row{
			Key: x.key + ".random:p99", Part: part, What: "cold random read of 4 KiB, 99th percentile, " + x.label,
			Unit: "ms", Values: x.p99, Note: "p50 " + quantity(median(x.p50), "ms"),
		})
		e.rep.add(Row{
			Key: x.key + ".write", Part: part, What: "sequential write, " + x.label, Unit: "MB/s", Values: x.write,
		})
	}
	return nil
}

// slowResults are those of some trials.
type slowResults struct{ p50, p99, write []float64 }

// slowTrials writes a large file and reads from it at random, some times. Each time another process does, which has yet
// to learn how long the disks take.
func (e *env) slowTrials(ctx context.Context, s system, size []string, label string) (all slowResults, err error) {
	for range slowTrials {
		e.progressf("slow disk: %s", label)
		e.dirNames++
		results, err := e.work(ctx, s, append([]string{
			"--keep", "t" + strconv.Itoa(e.dirNames), "--only", "write,random", "--cold", "--callers", "4",
			"--random", "4000", "--limit", perAction.String(),
		}, size...)...)
		if err != nil {
			return all, err
		}
		for _, f := range results {
			if f.Action == "write" {
				all.write = append(all.write, f.Rate*mibToMB)
				continue
			}
			all.p50, all.p99 = append(all.p50, f.P50), append(all.p99, f.P99)
		}
	}
	return all, nil
}
