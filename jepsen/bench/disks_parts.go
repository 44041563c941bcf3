package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	mebibyte    = 1 << 20
	streamedMiB = 512 // by each part with large files
	storedMiB   = streamedMiB * 6 / 4
	randomReads = 80
	randomBytes = 128 << 10
)

// large measures files that were written one after the other.
func (r *diskRun) large(ctx context.Context) {
	files := diskFiles("large", 8, 1, streamedMiB/8*mebibyte)
	r.figure(ctx, "write_1_stream_ms_per_mib", streamedMiB, byCallers(1, files, r.write))
	r.figure(ctx, "read_8_streams_ms_per_mib", streamedMiB, byCallers(8, files, r.read))
	r.figure(ctx, "read_1_stream_ms_per_mib", streamedMiB/2, byCallers(1, files[:4], r.read))
	r.reportCost("read_random_128k_ms", randomReads, r.cost(benchDilation, func() error {
		return r.readRandomly(files[4:])
	}))
	r.upkeep(ctx, "large")
}

// streams measures files that were written at the same time.
func (r *diskRun) streams(ctx context.Context) {
	files := diskFiles("streams", 16, 1, streamedMiB/16*mebibyte)
	r.figure(ctx, "write_16_streams_ms_per_mib", streamedMiB, byCallers(16, files, r.write))
	r.report("write_16_streams_mount_peak_mib", memory([]int{r.mount.daemon}, "VmHWM"))
	r.figure(ctx, "read_16_streams_ms_per_mib", streamedMiB, byCallers(16, files, r.read))
	if r.node != nil {
		r.report("write_16_streams_blocks_per_gib", r.metric("eggsfs_disk_blocks")*1024/streamedMiB)
	}
	r.upkeep(ctx, "streams")
}

// small measures data sets.
func (r *diskRun) small(ctx context.Context) {
	const callers = 8
	for _, set := range []struct {
		name       string
		size, each int
	}{{"110k", 110_000, 50}, {"1m", mebibyte, 16}} {
		files := diskFiles(set.name, callers, set.each, set.size)
		r.figure(ctx, "write_"+set.name+"_ms_per_file", len(files), byCallers(callers, files, r.write))
		r.figure(ctx, "read_"+set.name+"_ordered_ms_per_file", len(files), byCallers(callers, files, r.read))
		rand.New(rand.NewPCG(1, 1)).Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		r.figure(ctx, "read_"+set.name+"_shuffled_ms_per_file", len(files), byCallers(callers, files, r.read))
		if r.hasUpkeep() {
			r.reportCost("erase_"+set.name+"_ms_per_file", float64(len(files)), r.cost(benchDilation, func() error {
				r.unmount()
				return r.node.erase(ctx, "/"+set.name)
			}))
		}
	}
}

// overload measures healthy disks with queues of seconds.
func (r *diskRun) overload(ctx context.Context) {
	files := diskFiles("overload", 8, 1, streamedMiB/8*mebibyte)
	r.cold(ctx)
	r.step(byCallers(1, files, r.write))
	r.cold(ctx)
	r.reportCost("overload_ms_per_mib", streamedMiB, r.cost(overloadDilation, byCallers(8, files, r.read)))
	if r.node != nil {
		r.report("overload_served_per_byte_read", r.metric("eggsfs_disk_read_bytes_total")/(streamedMiB*mebibyte))
	}
}

func (r *diskRun) hasUpkeep() bool { return r.node != nil && r.e.wants("upkeep") }

// upkeep measures a scrub of all files, and the repair of a lost disk.
func (r *diskRun) upkeep(ctx context.Context, name string) {
	if !r.hasUpkeep() {
		return
	}
	r.cold(ctx)
	begin := time.Now()
	did := r.cost(1, func() error { return r.node.eggs(ctx, "scrub", "/") })
	r.reportCost("scrub_"+name+"_ms_per_stored_mib", storedMiB, did)
	r.report("scrub_"+name+"_elapsed_per_busy", time.Since(begin).Seconds()/did.Busy) // 1: one disk at a time
	var lost string
	r.step(func() (err error) {
		lost, err = r.node.loseDisk(ctx)
		return err
	})
	r.step(r.set.Evict)
	did = r.cost(benchDilation, func() error { return r.node.rebuild(ctx, lost) })
	r.reportCost("repair_"+name+"_ms_per_rebuilt_mib", r.metric(repairedBytes)/mebibyte, did)
}

// metric returns a metric of the node. A renamed one must not look like a good result.
func (r *diskRun) metric(name string) (value float64) {
	r.step(func() (err error) {
		value, err = r.node.metric(name)
		if err == nil && value == 0 {
			return fmt.Errorf("the metric %s is missing or 0", name)
		}
		return err
	})
	return value
}

// diskFiles returns the files of some directories, in order. Their contents differ, but share their memory.
func diskFiles(top string, dirs, each, size int) []item {
	files := make([]item, dirs*each)
	data := randomFiles(top, 1, size+len(files))[0].content
	for i := range files {
		files[i] = item{path: fmt.Sprintf("%s/%d/%05d", top, i/each, i%each), content: data[i:][:size]}
	}
	return files
}

// byCallers returns the work of concurrent callers, each with an equal share of consecutive files.
func byCallers(callers int, files []item, do func(item) error) func() error {
	return func() error {
		var g errgroup.Group
		for share := range slices.Chunk(files, len(files)/callers) {
			g.Go(func() error {
				for _, file := range share {
					if err := do(file); err != nil {
						return err
					}
				}
				return nil
			})
		}
		return g.Wait()
	}
}

func (r *diskRun) write(file item) error {
	path := filepath.Join(r.mount.dir, file.path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	f, err := openFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	for piece := range slices.Chunk(file.content, callSize) {
		if _, err := f.Write(piece); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	if r.node == nil { // in EggsFS close(2) makes a file durable
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func (r *diskRun) read(file item) error { return r.readAt(file, 0, len(file.content)) }

func (r *diskRun) readAt(file item, offset, size int) error {
	f, err := openFile(filepath.Join(r.mount.dir, file.path), os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	file.content = file.content[offset:][:size]
	return readExactly(io.NewSectionReader(f, int64(offset), int64(size)), file)
}

// readRandomly reads pieces of every other MiB, each from cold disks whose heads are elsewhere, as in a petabyte.
func (r *diskRun) readRandomly(files []item) error {
	rng, cells := rand.New(rand.NewPCG(1, 1)), len(files[0].content)/(2*mebibyte)
	for _, i := range rng.Perm(len(files) * cells)[:randomReads] {
		offset := (i%cells*2+1)*mebibyte + rng.IntN(mebibyte/randomBytes)*randomBytes
		err := errors.Join(r.set.Evict(), r.set.Park(rng.Float64()), r.readAt(files[i/cells], offset, randomBytes))
		if err != nil {
			return err
		}
	}
	return nil
}
