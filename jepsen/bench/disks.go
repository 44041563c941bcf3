package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"eggsfs/jepsen/slowdisk"
)

const (
	benchDisks    = 8
	overloadDisks = 6 // no disk is spare
	// At benchDilation two cores can keep the queues of all disks full.
	benchDilation    = 4
	overloadDilation = 30              // as if thirty mounts shared the disks
	diskPartLimit    = 8 * time.Minute // a part needs up to two minutes
	diskTitle        = "Emulated hard disks"
)

var errDiskPartLimit = fmt.Errorf("not done after %s", diskPartLimit)

// diskSystem is a column of the suite disks.
type diskSystem struct {
	system, label, about string
	disks                slowdisk.Config
	class                string                                                 // EggsFS only
	startPeer            func(context.Context, *slowdisk.Set) (*running, error) // nil for EggsFS
}

func (e *env) diskSystems() []diskSystem {
	const eggsFS = "one node, 4+2, metadata in memory"
	return []diskSystem{
		{system: "hdd", label: "class=hdd", about: eggsFS, class: "hdd"},
		{system: "noclass", label: "no class", about: eggsFS},
		{
			system: "flashlog", label: "log on flash", about: "class=hdd, with XFS logs on devices without delays",
			class: "hdd", disks: slowdisk.Config{FlashLog: true},
		},
		{
			system: "seaweedfs", label: "SeaweedFS", startPeer: e.seaweedOn,
			about: "two copies, synced only at the end of a measurement; metadata on another device",
		},
		{
			system: "cephfs", label: "CephFS", startPeer: e.cephOn,
			disks: slowdisk.Config{Raw: true, Bytes: 500e9}, // the memory of an OSD grows with its disk
			about: "4+2 on BlueStore of 500 GB, no data cache, fsync(2) of each file; metadata on another device",
		},
	}
}

// chooseDisks is choose for the suite disks.
func (e *env) chooseDisks(parts, systems string) (err error) {
	var known []string
	for _, s := range e.diskSystems() {
		known = append(known, s.system)
	}
	if e.systems, err = subset("system", cmp.Or(systems, "hdd,noclass"), known); err != nil {
		return err
	}
	e.parts, err = subset("part", parts, []string{"large", "streams", "small", "overload", "upkeep"})
	if slices.Equal(e.parts, []string{"upkeep"}) {
		return errors.New("the part upkeep needs the files of large, streams or small")
	}
	return err
}

// diskPart is a sequence of measurements that share their files.
type diskPart struct {
	name    string
	disks   int
	measure func(*diskRun, context.Context)
}

// disks is the suite on emulated hard disks. EggsFS gets new disks for each part, because a repair retires one.
func (e *env) disks(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return errors.New("emulated disks need root")
	}
	e.rep.describe("disks", "emulated, 20 TB and 7,200 rpm, with XFS and read_ahead_kb=128. Times are the modelled "+
		"busy time of all eight together; a MiB without a seek takes 4.8 ms. Lower is better in every row")
	parts := slices.DeleteFunc([]diskPart{
		{"large", benchDisks, (*diskRun).large},
		{"streams", benchDisks, (*diskRun).streams},
		{"small", benchDisks, (*diskRun).small},
		{"overload", overloadDisks, (*diskRun).overload},
	}, func(p diskPart) bool { return !e.wants(p.name) })
	for _, s := range e.diskSystems() {
		if !slices.Contains(e.systems, s.system) {
			continue
		}
		e.rep.describe(s.label, s.about)
		for rest := parts; len(rest) > 0 && ctx.Err() == nil; {
			n := 1
			for s.startPeer != nil && n < len(rest) && rest[n].disks == rest[0].disks {
				n++
			}
			if err := e.onDisks(ctx, s, rest[:n]); err != nil && ctx.Err() == nil {
				e.rep.fail("Not measured", s.label, "", err)
			}
			rest = rest[n:]
		}
	}
	return nil
}

// diskRun is one system on a set of disks. After a failure its steps do nothing.
type diskRun struct {
	diskSystem
	e       *env
	set     *slowdisk.Set
	servers *running
	node    *diskNode // nil for a peer
	mount   system
	unmount func()
	err     error
}

func (e *env) onDisks(ctx context.Context, s diskSystem, parts []diskPart) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Duration(len(parts))*diskPartLimit, errDiskPartLimit)
	defer cancel()
	e.progressf("%s: start", s.label)
	r := &diskRun{diskSystem: s, e: e, unmount: func() {}}
	s.disks.Dir, s.disks.Disks = e.dir, parts[0].disks
	if r.set, err = slowdisk.Start(ctx, s.disks); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.set.Close()) }()
	start := s.startPeer
	if start == nil {
		r.node = &diskNode{bin: e.bin, class: s.class}
		start = r.node.start
	}
	if r.servers, err = start(ctx, r.set); err != nil {
		return err
	}
	defer r.servers.end()
	for _, p := range parts {
		p.measure(r, ctx)
	}
	err = errors.Join(r.err, context.Cause(ctx), r.set.Heal())
	r.unmount()
	return err
}

func (r *diskRun) step(do func() error) {
	if r.err == nil {
		r.err = do()
	}
}

// cold leaves nothing to write and no data in any cache, and makes a new mount.
func (r *diskRun) cold(ctx context.Context) {
	r.unmount()
	r.unmount = func() {}
	if r.node != nil {
		r.step(func() error { return r.node.restart(ctx) })
	}
	r.step(r.set.Sync)
	r.step(r.set.Evict)
	r.step(func() error {
		s, unmount, err := r.servers.mount()
		if err == nil {
			daemon, _ := os.FindProcess(s.daemon)                        // it never fails on Unix
			stop := context.AfterFunc(ctx, func() { _ = daemon.Kill() }) // nothing else ends a blocked call
			r.mount, r.unmount = s, func() { stop(); unmount() }
		}
		return err
	})
}

// cost returns what the disks do for some work, including the writes that it leaves in the page cache.
func (r *diskRun) cost(dilation float64, work func() error) (did slowdisk.Counters) {
	take := func() (err error) {
		did, err = r.set.TakeCounters()
		return err
	}
	r.step(func() error { return r.set.Dilate(dilation) })
	r.step(take)
	r.step(work)
	r.step(r.set.Sync)
	r.step(take)
	r.step(func() error { return r.set.Dilate(1) })
	return did
}

// figure measures some work from cold caches, and reports its cost.
func (r *diskRun) figure(ctx context.Context, name string, units int, work func() error) {
	r.cold(ctx)
	r.reportCost(name, float64(units), r.cost(benchDilation, work))
}

func (r *diskRun) reportCost(name string, units float64, did slowdisk.Counters) {
	if r.err == nil && (units == 0 || did.Busy == 0) {
		r.err = fmt.Errorf("measure %s: nothing reached the disks", name)
	}
	r.report(name, 1e3*did.Busy/units)
	if r.err == nil {
		r.e.progressf("  each: %.2f seeks, %.2f flushes, %.2f MiB read, %.2f MiB written", float64(did.Seeks)/units,
			float64(did.Flushes)/units, float64(did.ReadBytes)/mebibyte/units, float64(did.WriteBytes)/mebibyte/units)
	}
}

func (r *diskRun) report(name string, value float64) {
	if r.err == nil {
		r.e.progressf("%s: %s %.2f", r.label, name, value)
		r.e.rep.cell(Row{Key: r.system + "." + name, Part: diskTitle, What: name, Column: r.label}, value, nil)
	}
}
