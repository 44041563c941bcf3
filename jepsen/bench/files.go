package main

import (
	"context"
	"path/filepath"
	"strconv"
)

// files measures small files in a directory, and for EggsFS also what a single commit takes.
func (e *env) files(ctx context.Context, part string, r *running) error {
	if r.library != nil {
		e.run(ctx, *r.library, job{
			part: part, variant: "shard", label: "1 KiB, 1 caller, one shard", only: []string{"create"},
			args: append(e.small(1024, 1), "--dirs", "1"), trials: e.trials,
		})
	}
	s, unmount, err := r.mount()
	if err != nil {
		return err
	}
	defer unmount()
	for _, callers := range []int{1, 16} {
		e.run(ctx, s, job{
			part: part, variant: "1k." + strconv.Itoa(callers), label: "1 KiB, " + plural(callers, "thread"),
			only: []string{"create", "stat", "mkdir", "unlink"}, args: e.small(1024, callers), trials: e.trials,
			names: map[string]string{"mkdir": "mkdir, " + plural(callers, "thread")},
		})
	}
	return nil
}

// directories are the two that are listed.
var directories = []struct {
	variant, label string
	count          int
	only           []string
}{
	{"half", "10,000 entries, half directories", many / 2, []string{"create", "mkdir"}},
	{"files", "10,000 entries, files only", many, []string{"create"}},
}

// lists measures large directories and lookups, each through a new mount.
func (e *env) lists(ctx context.Context, part string, r *running) error {
	if err := e.directories(ctx, part, r); err != nil {
		return err
	}
	one := func(j job) error {
		s, unmount, err := r.mount()
		if err != nil {
			return err
		}
		defer unmount()
		j.part, j.trials = part, 1
		e.run(ctx, s, j)
		return nil
	}
	for _, d := range directories {
		// The kernel gets attributes with readdir(2), but asks again for lstat(2).
		names := map[string]string{
			"names": "cold readdir, " + d.label, "list": "cold readdir with attributes, " + d.label,
		}
		for _, action := range []string{"names", "list"} {
			if err := one(job{
				variant: d.variant, label: d.label, only: []string{action}, names: names,
				args: []string{"--reuse", "large-" + d.variant, "--dirs", "1", "--count", strconv.Itoa(d.count)},
			}); err != nil {
				return err
			}
		}
	}
	for _, n := range []int{1, 16} {
		callers := strconv.Itoa(n)
		if err := one(job{
			variant: "cold." + callers, label: "files of a new mount, " + plural(n, "thread"), only: []string{"stat"},
			args: []string{
				"--reuse", "large-files", "--dirs", "1", "--count", strconv.Itoa(many), "--callers", callers,
				"--limit", perAction.String(),
			},
		}); err != nil {
			return err
		}
	}
	return nil
}

// directories makes the two.
func (e *env) directories(ctx context.Context, part string, r *running) error {
	var s system
	if r.library != nil {
		s = *r.library
	} else {
		mounted, unmount, err := r.mount()
		if err != nil {
			return err
		}
		defer unmount()
		s = mounted
	}
	for _, d := range directories {
		e.run(ctx, s, job{
			part: part, variant: d.variant, label: d.label, only: d.only, hide: d.only,
			args: []string{
				"--keep", "large-" + d.variant, "--dirs", "1", "--size", "0", "--callers", "64",
				"--count", strconv.Itoa(d.count),
			},
		})
		if r.moveHome != nil {
			if err := r.moveHome("large-" + d.variant); err != nil {
				return err
			}
		}
	}
	return nil
}

// large measures large files: one stream, and four streams with as many bytes together.
func (e *env) large(ctx context.Context, part string, r *running) error {
	s, unmount, err := r.mount()
	if err != nil {
		return err
	}
	defer unmount()
	if len(s.pids()) == 0 { // the disk itself, as durable as EggsFS
		s.label, s.args = "plain folder with fsync:", []string{"--fsync"}
		e.streams(ctx, part, s)
		return nil
	}
	peak := e.streams(ctx, part, s)
	if s.name == "mount" && r.library != nil {
		defer e.again(ctx, part, *r.library)
	}
	if s.daemon > 0 {
		peak = memory([]int{s.daemon}, "VmHWM")
	}
	e.rep.add(Row{
		Key: s.name + ".large:memory", Part: part, What: s.label + " memory of the client, at most", Unit: "MiB",
		Values: []float64{peak}, Note: "all that run at the end: " + quantity(memory(s.pids(), "VmRSS"), "MiB"),
	})
	return nil
}

// again measures a file that a mount has on its local disk, beside the same read of a plain directory there. l is the
// cluster.
func (e *env) again(ctx context.Context, part string, l system) {
	cached, unmount, err := e.cached(l)
	if err != nil {
		e.rep.fail(part, "a mount with a cache", "cached.again.read", err)
		return
	}
	defer unmount()
	plain, err := e.plain(ctx)
	if err != nil {
		e.rep.fail(part, "plain folder", "plain.again.read", err)
		return
	}
	defer plain.end()
	plainDir, _, _ := plain.mount()
	sum := strconv.Itoa(e.largeSum())
	for _, s := range []system{cached, plainDir} {
		e.run(ctx, s, job{
			part: part, variant: "again", label: "large files", only: []string{"write"}, hide: []string{"write"},
			args: []string{"--keep", "again", "--stream", sum},
		})
	}
	if _, _, err := command(ctx, []string{filepath.Join(e.bin, "eggs"), "warm", "-q", cached.dir}); err != nil {
		e.rep.fail(part, "eggs warm", "cached.again.read", err)
		return
	}
	e.readAgain(ctx, part, sum, []system{cached, plainDir})
}

// readAgain reads what is on the local disk. The systems take turns, and the first turn does not count: the host of a
// virtual machine may have one file in its memory and not the other.
func (e *env) readAgain(ctx context.Context, part, sum string, systems []system) {
	j := job{
		part: part, variant: "again",
		names: map[string]string{"read": "read again from the local disk, page cache dropped"},
	}
	all := make([][]result, len(systems))
	for turn := range 1 + e.trials {
		for i, s := range systems {
			e.progressf("%s read again", s.label)
			got, err := e.work(ctx, s, "--only", "read", "--reuse", "again", "--cold", "--stream", sum)
			if err != nil {
				e.row(s, j, "read", nil, err)
				return
			}
			if turn > 0 {
				all[i] = append(all[i], got...)
			}
		}
	}
	for i, s := range systems {
		e.row(s, j, "read", all[i], nil)
	}
}

// largeSum is the size of all large files of a trial, in MiB.
func (e *env) largeSum() int { return pick(e, 512, 128) }

// streams measures large files on s. It returns the highest memory use of the measuring process, in MiB.
func (e *env) streams(ctx context.Context, part string, s system) float64 {
	sum, peak := e.largeSum(), 0.0
	for _, n := range []int{1, 4} {
		threads := map[int]int{1: 1, 4: 16}[n]
		got := e.run(ctx, s, job{
			part: part, variant: "large." + strconv.Itoa(n),
			label: "large files, " + plural(n, "stream"),
			names: map[string]string{
				"write": "sequential write, " + plural(n, "stream"), "read": "cold read, " + plural(n, "stream"),
				"reread": "warm re-read, " + plural(n, "stream"),
				"random": "cold random read of 4 KiB, " + plural(threads, "thread"),
			},
			only: []string{"write", "read", "reread", "random"}, trials: e.trials,
			args: []string{
				"--stream", strconv.Itoa(sum / n), "--streams", strconv.Itoa(n), "--cold",
				"--callers", strconv.Itoa(threads),
				"--random", strconv.Itoa(pick(e, 4000, 1000)), "--limit", perAction.String(),
			},
		})
		for _, f := range got["random"] {
			peak = max(peak, f.Peak)
		}
	}
	return peak
}
