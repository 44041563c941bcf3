package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// fileSet is files of one size.
type fileSet struct {
	key, label  string
	size, count int
	synced      bool // each file is synced before it is closed; reading is not measured
}

var fileSets = []fileSet{
	{"20k", "20 KB", 20_000, 800, false},
	{"110k", "110 KB", 110_000, 800, false},
	{"fsync", "110 KB with fsync(2)", 110_000, 400, true},
	{"1m", "1 MiB", 1 << 20, 240, false},
}

// item is one file of a data set.
type item struct {
	path    string
	content []byte
}

// dataset measures how a data set is written, read in random order and removed, and a cold stream.
func (e *env) dataset(ctx context.Context, part string, r *running) error {
	s, unmount, err := r.mount()
	if err != nil {
		return err
	}
	defer unmount()
	for _, set := range fileSets {
		for _, callers := range []int{1, 8} {
			e.datasetFiles(ctx, part, s, set, callers, dropCaches)
		}
	}
	size := strconv.Itoa(pick(e, 1024, 128))
	e.run(ctx, s, job{
		part: part, variant: "stream", label: size + " MiB", only: []string{"write", "read"}, hide: []string{"write"},
		names: map[string]string{"read": "cold read of " + size + " MiB"}, trials: e.trials,
		args: []string{"--stream", size, "--streams", "1", "--cold"},
	})
	err = e.removeTrees(ctx, part, s) // last, since ext4 allocates inodes slowly after deletions
	e.rep.add(Row{
		Key: s.name + ".dataset:memory", Part: part, What: s.label + " memory of the client, at most", Unit: "MiB",
		Values: []float64{memory([]int{s.daemon}, "VmHWM")},
	})
	return err
}

// removeTrees measures rm -r of the three trees that the jobs make.
func (e *env) removeTrees(ctx context.Context, part string, s system) error {
	src, err := e.source(ctx)
	if err != nil {
		return err
	}
	dir := filepath.Join(s.dir, "trees")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	for _, t := range tasks(src, dir) {
		if t.key != "tar" && t.key != "cp" && t.key != "clone" {
			continue
		}
		_, _, err := command(ctx, t.args)
		if err = errors.Join(err, syncDir(s.dir)); err != nil {
			return err
		}
	}
	all := src.tree.plus(src.tree).plus(src.clone).plus(size{dirs: 1})
	e.task(ctx, part, s, task{key: "trees", label: "rm -r of three trees", size: all, args: []string{"rm", "-r", dir}})
	return nil
}

// datasetFiles adds the rows for writing and reading one set. evict empties the caches in between.
func (e *env) datasetFiles(ctx context.Context, part string, s system, set fileSet, callers int, evict func() error) {
	label := set.label + ", " + plural(callers, "caller")
	j := job{
		part: part, variant: fmt.Sprintf("%s.%d", set.key, callers),
		names: map[string]string{"put": "write, " + label, "get": "cold read in random order, " + label},
	}
	var puts, gets []result
	trial := func(top string) error {
		lists, err := items(top, set.size, pick(e, set.count, set.count/10), callers)
		if err != nil {
			return err
		}
		put, err := measure(ctx, s, lists, set.write, func() error { return syncDir(top) })
		if err != nil {
			return err
		}
		if puts = append(puts, put); set.synced {
			return nil
		}
		if err := evict(); err != nil {
			return err
		}
		for _, l := range lists {
			rand.Shuffle(len(l), func(a, b int) { l[a], l[b] = l[b], l[a] })
		}
		get, err := measure(ctx, s, lists, readItem, func() error { return nil })
		if err == nil {
			gets = append(gets, get)
		}
		return err
	}
	var err error
	for i := 0; i < e.trials && err == nil && ctx.Err() == nil; i++ {
		e.progressf("%s data set, %s", s.label, label)
		err = trial(filepath.Join(s.dir, fmt.Sprintf("%s.%d", j.variant, i)))
	}
	if ctx.Err() != nil {
		return // interrupted: finish says so
	}
	if err != nil {
		puts, gets = nil, nil
	}
	if e.row(s, j, "put", puts, err); !set.synced {
		e.row(s, j, "get", gets, err)
	}
}

// items makes a directory for each caller, and returns the files that each is to write there.
func items(top string, size, count, callers int) ([][]item, error) {
	const offsets = 1 << 20
	data := make([]byte, offsets+size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data) // it never fails
	lists := make([][]item, callers)
	for c := range lists {
		dir := filepath.Join(top, strconv.Itoa(c))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
		for i := range count / callers {
			lists[c] = append(lists[c], item{fmt.Sprintf("%s/%d.jpg", dir, i), data[rand.IntN(offsets):][:size]})
		}
	}
	return lists, nil
}

// measure calls do for each file, with one caller for each list. The time includes finish.
func measure(
	ctx context.Context, s system, lists [][]item, do func(f item, buffer []byte) error, finish func() error,
) (result, error) {
	pids := append(slices.Clone(s.pids()), os.Getpid())
	took, errs := make([][]float64, len(lists)), make([]error, len(lists))
	cpu, begin := ticks(pids), time.Now()
	var wg sync.WaitGroup
	for c, list := range lists {
		wg.Go(func() {
			buffer := make([]byte, len(list[0].content)+1)
			for i := 0; i < len(list) && errs[c] == nil && ctx.Err() == nil; i++ {
				t := time.Now()
				errs[c] = do(list[i], buffer)
				took[c] = append(took[c], time.Since(t).Seconds()*1000)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errors.Join(errs...), finish(), ctx.Err()); err != nil {
		return result{}, err
	}
	seconds, all := time.Since(begin).Seconds(), slices.Concat(took...)
	slices.Sort(all)
	n := float64(len(all))
	cpu = (ticks(pids) - cpu) * 1000 / n
	return result{Rate: n / seconds, P50: median(all), P99: all[len(all)*99/100], CPU: cpu}, nil
}

// openFile is os.OpenFile without Go's attempt to poll the file, which is a request to a FUSE mount.
func openFile(path string, flags int) (*os.File, error) {
	for {
		fd, err := syscall.Open(path, flags|syscall.O_CLOEXEC, 0o644)
		if err == nil {
			return os.NewFile(uintptr(fd), path), nil
		}
		if err != syscall.EINTR {
			return nil, &os.PathError{Op: "open", Path: path, Err: err}
		}
	}
}

func (set fileSet) write(s item, _ []byte) error {
	f, err := openFile(s.path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	if _, err = f.Write(s.content); err == nil && set.synced {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// readItem reads a file into a buffer that is larger, and compares it.
func readItem(s item, buffer []byte) error {
	f, err := openFile(s.path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	n, err := io.ReadFull(f, buffer)
	if err != nil && err != io.ErrUnexpectedEOF && err != io.EOF {
		return err
	}
	if !bytes.Equal(buffer[:n], s.content) {
		return fmt.Errorf("%s has other bytes than were written", s.path)
	}
	return nil
}

// dropCaches empties the kernel's caches of pages, names and inodes.
func dropCaches() error {
	syscall.Sync()
	return os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0o200)
}
