package whole

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/mirror"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/testtree"
	"eggsfs/wire"
)

// victim is a volume that has a bad day. It lasts for one step, and has blocks of its own, since it may lose some.
type victim struct {
	*model
	root eggs.InodeID

	want   snapshot
	parity map[string]uint8 // of the snapshot's files

	lost           string // a path of the snapshot
	full, tooSmall bool   // the disks; the quota, for the snapshot's tree
	before         map[string][]byte
}

const victimName = "victim"

var victimSizes = map[string]int{"inline": 100, "small": 40_000, "large": 200_000, "linked": 70_000}

func (m *model) newVictim() *victim {
	return &victim{model: m, root: memcluster.MakeVolume(m.t, m.client, eggs.Root, victimName, &wire.Policies{
		Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(time.Hour)},
		Span:     &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 1 << 20, D: 4, P: 2}}},
	})}
}

func (v *victim) writeFiles(c *client.Client, dir eggs.InodeID) {
	for _, name := range slices.Sorted(maps.Keys(victimSizes)) {
		data := make([]byte, victimSizes[name]+v.rng.IntN(1000))
		for i := range data {
			data[i] = byte(v.rng.Uint32())
		}
		testtree.Write(v.ctx, v.t, c, dir, name, data, client.CreateOptions{Mode: 0o600})
	}
}

func (v *victim) populate(c *client.Client, root eggs.InodeID) {
	dir := memcluster.Mkdir(v.t, c, root, "d")
	v.writeFiles(c, dir)
	_, err := c.Link(v.ctx, dir, "linked", root, "link")
	v.must(err)
}

// change replaces all files, and may rename their directory.
func (v *victim) change(c *client.Client, root eggs.InodeID) {
	e, err := c.Lookup(v.ctx, root, "d")
	v.must(err)
	v.writeFiles(c, e.Target)
	if v.rng.IntN(2) == 0 {
		v.must(c.Rename(v.ctx, root, "d", root, "d.locked", false))
	}
}

// tamper may turn off parity and retention.
func (v *victim) tamper() {
	if v.rng.IntN(2) == 0 {
		v.note("changed policies")
		span := &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 32 << 20, D: 1}}}
		v.must(v.client.SetPolicy(v.ctx, v.root, &wire.Policies{Span: span, Snapshot: &wire.SnapshotPolicy{}}, 0))
	}
}

// keep makes a snapshot the tree to go back to.
func (v *victim) keep(s client.NamedSnapshot) {
	attrs, err := describe(v.ctx, v.client.InSnapshot(s), v.root)
	v.must(err)
	v.want = snapshot{s, attrs, v.readable()}
	v.parity = v.parities()
}

func (v *victim) files() description {
	all, err := describe(v.ctx, v.client, v.root)
	v.must(err)
	maps.DeleteFunc(all, func(_ string, a client.Attr) bool { return a.ID.IsDir() })
	return all
}

// readable returns the content of the files that can be read.
func (v *victim) readable() map[string][]byte {
	all := map[string][]byte{}
	for p, a := range v.files() {
		if data, err := readFile(v.ctx, v.client, a.ID); err == nil {
			all[p] = data
		}
	}
	return all
}

func (v *victim) parities() map[string]uint8 {
	all := map[string]uint8{}
	for p, a := range v.files() {
		for s, err := range repair.Spans(v.ctx, v.client, a.ID) {
			v.must(err)
			all[p] = s.Parity.P
		}
	}
	return all
}

// injectFaults chooses among a lost file, full disks, and a quota that the snapshot just fits or just exceeds.
func (v *victim) injectFaults() {
	v.before = v.readable() // a read would report the loss
	if v.rng.IntN(2) == 0 {
		v.lose(pick(v.model, []string{"/d/small", "/d/large", "/d/linked"}))
	}
	if v.full = v.rng.IntN(2) == 0; v.full {
		for _, d := range v.disks {
			v.fill(d, diskBytes)
		}
	}
	var quota uint64
	if v.rng.IntN(2) == 0 {
		for _, data := range v.want.data {
			quota += uint64(len(data))
		}
		if v.tooSmall = v.rng.IntN(3) == 0; v.tooSmall {
			quota--
		}
		v.must(v.client.SetPolicy(v.ctx, v.root, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: quota}}, 0))
	}
	v.note("lost: %q, full disks: %t, quota: %d, too small: %t", v.lost, v.full, quota, v.tooSmall)
	time.Sleep(10 * time.Second) // for the nodes to measure their disks, and to report the usage
}

// lose erases three of the six blocks of a file of the snapshot. That with its last byte stays.
func (v *victim) lose(p string) {
	key, err := auth.LoadKey(v.key())
	v.must(err)
	if cluster := v.facts().Cluster; cluster != v.firstCluster {
		key.Blocks().Bind(eggs.ClusterID(cluster))
	}
	spans, _, err := v.client.BlockSpans(v.ctx, v.want.attrs[p].ID, 0)
	v.must(err)
	for _, b := range spans[0].Blocks[:3] {
		cert := auth.BlockCert{Disk: eggs.DiskID(b.Disk), Block: eggs.BlockID(b.Block), Size: b.Size, CRC: b.Crc}
		erase := &wire.Certificate{Disk: b.Disk, Block: b.Block, Size: b.Size, Crc: b.Crc, Mac: key.Blocks().EraseMAC(cert)}
		_, err := blocks.New(v.client).EraseBlock(v.ctx, erase)
		v.must(err)
	}
	v.lost = p
	maps.DeleteFunc(v.before, func(_ string, data []byte) bool { return bytes.Equal(data, v.want.data[p]) })
}

func (v *victim) awaitKnownLoss() {
	v.await("the cluster knows of the loss", func() error {
		counts, _, err := cut.CountSafety(v.ctx, v.client, nil, nil)
		if err == nil && v.lost != "" && counts.GetLost().GetFiles() == 0 {
			err = fmt.Errorf("it counts %v", counts)
		}
		return err
	})
}

// checkOutcome reports whether a recovery has succeeded. After a failure, each of the snapshot's paths that could be
// read has its former content or the snapshot's. A quota that is too small must have refused everything.
func (v *victim) checkOutcome(err error, mayFail bool) bool {
	if err == nil {
		v.checkRestored(v.root, v.want)
		if got := v.parities(); !maps.Equal(got, v.parity) {
			v.failf("the files have the parities %v, and in the snapshot %v", got, v.parity)
		}
		return true
	}
	if v.note("failed: %v", err); !mayFail {
		v.failf("the recovery has failed: %v", err)
	}
	now := v.readable()
	_, hasLostPath := v.files()[v.lost]
	mayRemove := v.lost == "" || hasLostPath // otherwise the lost file has been renamed
	for p, was := range v.before {
		wanted, inSnapshot := v.want.data[p]
		isRestored := inSnapshot && bytes.Equal(now[p], wanted) || !inSnapshot && now[p] == nil && mayRemove
		if !bytes.Equal(now[p], was) && (!isRestored || v.tooSmall && errors.Is(err, eggs.Quota)) {
			v.failf("the recovery has failed, and %s has neither its content nor the snapshot's: %v", p, err)
		}
	}
	return false
}

// remove ends the faults, and destroys the volume.
func (v *victim) remove() {
	if v.t.Failed() {
		return
	}
	for _, d := range v.disks {
		if v.full {
			v.fill(d, 0)
		}
	}
	if _, err := mirror.ForcePromote(v.ctx, v.client, v.root); !errors.Is(err, eggs.NotExist) {
		v.must(err)
	}
	all, err := v.client.NamedSnapshots(v.ctx, v.root)
	v.must(err)
	for _, s := range all {
		v.must(v.client.RemoveSnapshot(v.ctx, s))
	}
	v.must(v.client.RemoveAll(v.ctx, v.root))
	v.must(v.client.RemoveVolume(v.ctx, eggs.Root, victimName))
	time.Sleep(10 * time.Second) // as in fullDisks
	_, err = gc.NewCollector(gc.Config{Client: v.client}).CollectNow(v.ctx, eggs.Root, victimName)
	v.must(err)
}
