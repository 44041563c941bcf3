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
	path    string // relative to the mount
	content []byte
}

// dataset measures how a data set is written, read in random order and removed, and a cold stream.
func (e *env) dataset(ctx context.Context, part string, r *running) error {
	m, err := r.renewable()
	if err != nil {
		return err
	}
	defer m.close()
	evict := func() error { return errors.Join(m.renew(), dropCaches()) }
	e.warmUp(ctx, part, m.system, "create", e.small(110_000, 8)...)
	for _, set := range fileSets {
		for _, callers := range []int{1, 8} {
			e.datasetFiles(ctx, part, &m.system, set, callers, evict)
		}
	}
	size := strconv.Itoa(pick(e, 1024, 128))
	stream := job{
		part: part, variant: "stream", label: size + " MiB", only: []string{"write"}, hide: []string{"write"},
		names: map[string]string{"read": "cold read of " + size + " MiB"},
		args:  []string{"--keep", "stream", "--stream", size},
	}
	e.run(ctx, m.system, stream)
	if err := evict(); err != nil {
		return err
	}
	stream.only, stream.args = []string{"read"}, []string{"--reuse", "stream", "--stream", size}
	e.run(ctx, m.system, stream)
	err = e.removeTrees(ctx, part, m.system) // last, since ext4 allocates inodes slowly after deletions
	e.rep.addTrial(Row{
		Key: m.name + ".dataset:memory", Part: part, What: m.label + " memory of the client, at most", Unit: "MiB",
		Values: []float64{m.peak()},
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
		if err = errors.Join(err, s.sync()); err != nil {
			return err
		}
	}
	all := src.tree.plus(src.tree).plus(src.clone).plus(size{dirs: 1})
	e.task(ctx, part, s, task{key: "trees", label: "rm -r of three trees", size: all, args: []string{"rm", "-r", dir}})
	return nil
}

// datasetFiles adds a trial to the rows for writing and reading one set. evict empties the caches in between, and may
// replace the mount s.
func (e *env) datasetFiles(ctx context.Context, part string, s *system, set fileSet, callers int, evict func() error) {
	label := set.label + ", " + plural(callers, "caller")
	j := job{
		part: part, variant: fmt.Sprintf("%s.%d", set.key, callers),
		names: map[string]string{"put": "write, " + label, "get": "cold read in random order, " + label},
	}
	add := func(action string, results []result, err error) {
		if ctx.Err() == nil { // otherwise finish says so
			e.row(*s, j, action, results, err)
		}
	}
	e.progressf("%s data set, %s", s.label, label)
	var puts, gets []result
	lists, err := items(s.dir, j.variant, set.size, pick(e, set.count, set.count/10), callers)
	if err == nil {
		puts, err = measure(ctx, *s, lists, set.write)
	}
	add("put", puts, err)
	if set.synced {
		return
	}
	for _, l := range lists {
		rand.Shuffle(len(l), func(a, b int) { l[a], l[b] = l[b], l[a] })
	}
	if err == nil {
		err = evict()
	}
	if err == nil {
		gets, err = measure(ctx, *s, lists, readItem)
	}
	add("get", gets, err)
}

// items makes a directory for each caller in the directory top of a mount, and returns the files that each is to write
// there.
func items(mount, top string, size, count, callers int) ([][]item, error) {
	const offsets = 1 << 20
	data := make([]byte, offsets+size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data) // it never fails
	lists := make([][]item, callers)
	for c := range lists {
		dir := filepath.Join(top, strconv.Itoa(c))
		if err := os.MkdirAll(filepath.Join(mount, dir), 0o755); err != nil {
			return nil, err
		}
		for i := range count / callers {
			lists[c] = append(lists[c], item{fmt.Sprintf("%s/%d.jpg", dir, i), data[rand.IntN(offsets):][:size]})
		}
	}
	return lists, nil
}

// measure calls do for each file with its absolute path, with one caller for each list. It returns one result, whose
// time lasts until the servers have all changes.
func measure(ctx context.Context, s system, lists [][]item, do func(f item, buffer []byte) error) ([]result, error) {
	self := []int{os.Getpid()}
	took, errs := make([][]float64, len(lists)), make([]error, len(lists))
	own, others, begin := ticks(self), s.cpu(), time.Now()
	var wg sync.WaitGroup
	for c, list := range lists {
		wg.Go(func() {
			buffer := make([]byte, len(list[0].content)+1)
			for i := 0; i < len(list) && errs[c] == nil && ctx.Err() == nil; i++ {
				t := time.Now()
				errs[c] = do(item{filepath.Join(s.dir, list[i].path), list[i].content}, buffer)
				took[c] = append(took[c], time.Since(t).Seconds()*1000)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errors.Join(errs...), s.sync(), ctx.Err()); err != nil {
		return nil, err
	}
	seconds, all := time.Since(begin).Seconds(), slices.Concat(took...)
	r := others.since(s, ticks(self)-own, len(all))
	r.setRate(all, seconds)
	return []result{r}, nil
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
