package whole

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	fillPercent    = 75
	yearsDiskBytes = 16 << 20
	pageBytes      = 4096
	// The default layouts, with spans that suit such disks.
	smallSpanBytes = 128 << 10
	largeSpanBytes = 1600 << 10
	largeFileBytes = 1440 << 10 // at least; a few have a second span
	// On two of three nodes, the first parity blocks leave 6 % of a disk free. That is only two blocks of a large file.
	outageFileBytes = largeFileBytes / 4
)

// fileSet is a directory whose files are written together, and deleted together.
type fileSet struct {
	name      string
	dir       eggs.InodeID
	files     []safeFile // named by their index
	stored    int        // bytes on the disks
	retention time.Duration
	expires   time.Duration // the age until which its deleted files must stay; 0 if they are not deleted
}

func (y *years) fillDisks() {
	y.pool = make([]byte, 4*largeSpanBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(y.pool)
	y.must(y.client.SetPolicy(y.ctx, eggs.Root, &wire.Policies{Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{
		{MaxSize: smallSpanBytes, D: 1, P: 2}, {MaxSize: largeSpanBytes, D: 4, P: 2},
	}}}, 0))
	home, err := y.client.Mkdir(y.ctx, eggs.Root, "home", client.CreateOptions{Mode: 0o755})
	y.must(err)
	y.home = home.ID
	y.setRetention()
	y.makeJobTree()
	y.awaitHealthy()
	for y.belowTarget() {
		y.writeSet(largeFileBytes)
	}
}

func (y *years) setRetention() {
	keep := &wire.Policies{Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(month)}}
	y.holds(isWritable, y.client.SetPolicy(y.ctx, y.home, keep, 0))
}

// forgetExpired gives the collectors time for the files that have expired. They pause for up to ten minutes after
// visiting a directory. Skipped time does not end those pauses, but setting a policy does.
func (y *years) forgetExpired() {
	if slices.ContainsFunc(y.sets, y.hasExpired) {
		y.sets = slices.DeleteFunc(y.sets, y.hasExpired)
		y.setRetention()
		time.Sleep(gcInterval + client.PolicyKeep)
	}
}

// belowTarget reports whether the files, the disks' reserves and a further set take less than fillPercent of all disks.
func (y *years) belowTarget() bool {
	stored := len(y.disks)*diskReserve + 2*largeFileBytes
	for _, set := range y.sets {
		stored += set.stored
	}
	return stored < len(y.disks)*y.diskSize*fillPercent/100
}

// work is what users do. They delete files, and write as much as has expired, but always something, unless the
// disks are too full. No call may fail.
func (y *years) work() {
	y.forgetExpired()
	y.deleteSet(pick(y.model, slices.DeleteFunc(slices.Clone(y.sets), func(s *fileSet) bool { return s.expires != 0 })))
	if y.tight {
		return
	}
	if !y.belowTarget() {
		y.writeSet(smallSpanBytes)
	}
	size := largeFileBytes
	if len(y.defects) > 0 {
		size = outageFileBytes
	}
	for y.belowTarget() {
		y.writeSet(size)
	}
	if y.job == nil {
		y.startJob()
	} else {
		y.job.work()
	}
	y.event("users have worked; per cent used: %s", y.fills())
}

func (y *years) hasExpired(s *fileSet) bool { return s.expires != 0 && s.expires <= y.age() }

// writeSet writes an inline file, a mirrored one, and one of at least size bytes.
func (y *years) writeSet(size int) {
	y.written++
	set, parent := &fileSet{name: fmt.Sprint("set", y.written), retention: day}, eggs.Root
	if y.written%2 == 0 {
		set.retention, parent = month, y.home
	}
	dir, err := y.client.Mkdir(y.ctx, parent, set.name, client.CreateOptions{Mode: 0o755})
	y.holds(isWritable, err)
	set.dir = dir.ID
	for i, least := range []int{1000, 20_000, size} {
		file, err := y.writeFile(set.dir, strconv.Itoa(i), least)
		y.holds(isWritable, err)
		set.files = append(set.files, file)
		for _, s := range y.spansOfFile(file) {
			set.stored += len(s.Blocks) * (int(s.BlockSize()) + pageBytes)
		}
	}
	y.sets = append(y.sets, set)
}

func (y *years) writeFile(dir eggs.InodeID, name string, least int) (safeFile, error) {
	data := y.pool[y.rng.IntN(largeSpanBytes):][:least+y.rng.IntN(least/8)]
	w, err := y.client.Create(y.ctx, dir, name, client.CreateOptions{Mode: 0o644})
	if err != nil {
		return safeFile{}, err
	}
	if _, err = w.Write(data); err == nil {
		_, err = w.Close(y.ctx)
	}
	if err != nil {
		w.Abort()
	}
	return safeFile{w.ID(), data}, err
}

func (y *years) deleteSet(set *fileSet) {
	set.expires = y.age() + set.retention
	for i := range set.files {
		y.holds(isWritable, y.client.Unlink(y.ctx, set.dir, strconv.Itoa(i), 0))
	}
}

// fills returns how full each disk is, by node.
func (y *years) fills() string {
	all := make([][]int, len(y.Servers))
	for _, d := range y.disks {
		fill := fillOf(d)
		all[d.server.index-1] = append(all[d.server.index-1], fill)
	}
	return fmt.Sprint(all)
}

func (y *years) corruptBlocks(d *testDisk) {
	for _, b := range y.blocksOn(d) {
		f, err := os.OpenFile(b.path, os.O_WRONLY, 0)
		y.must(err)
		_, err = f.WriteAt([]byte("corrupted"), b.offset)
		y.must(errors.Join(err, f.Close()))
	}
}
