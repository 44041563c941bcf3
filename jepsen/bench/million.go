package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"eggsfs/internal/backoff"
)

const (
	millionPart  = "Many files"
	millionLimit = 10 * time.Minute // to make the files: then those that there are count
	enoughFiles  = 300_000          // with fewer, a server's own memory hides that of the files
	trialFiles   = 10_000
	settleCores  = 0.2         // CPU use of a cluster below which it counts as idle
	settleLimit  = time.Minute // to wait for that
)

// million does the measurements of `make bench SUITE=large`: the create and stat rates with a tenth of the files and
// with all, each against a new cluster, and how much memory of the servers a file takes.
func (e *env) million(ctx context.Context) {
	files := pick(e, 1_000_000, 50_000)
	if n, err := strconv.Atoi(os.Getenv("BENCH_FILES")); err == nil && n > 0 {
		files = n
	}
	c, err := e.cluster(ctx, 3)
	if err != nil {
		e.rep.fail(millionPart, "start of the cluster", "", err)
		return
	}
	defer c.close()
	s := c.viaLibrary()
	if _, err := e.work(ctx, s, e.createAndStat(trialFiles)...); err != nil { // so that the servers have their buffers
		e.rep.fail(millionPart, "the first 10,000 files", "", err)
		return
	}
	before, added := memory(c.pids(), "VmRSS"), 0
	for _, step := range []struct {
		key, fillKey, emptyKey string
		files                  int
	}{
		{"large.tenth", "large.tenth.fill", "large.tenth.before", max(files/10, 1)},
		{"large.after", "large.fill", "large.before", files},
	} {
		n := e.addFiles(ctx, s, step.fillKey, step.key+".stat", max(step.files-added, 1))
		if added += n; n == 0 {
			return
		}
		if step.files == files {
			e.memoryPerFile(before, memory(c.pids(), "VmRSS"), added)
		}
		e.compareCreates(ctx, c, step.key, step.emptyKey,
			"creates of 10,000 more, beside "+thousands(int64(added))+" files")
	}
}

// createAndStat are the arguments of eggs bench that create so many empty files in a new directory, and stat each.
func (e *env) createAndStat(files int) []string {
	e.dirNames++
	return []string{
		"--only", "create,stat", "--keep", "t" + strconv.Itoa(e.dirNames), "--size", "0", "--callers", "256",
		"--count", strconv.Itoa(files), "--limit", millionLimit.String(),
	}
}

// compareCreates adds rows for the create rate of c and of a new cluster, and for the stat rate of the new one. Their
// trials alternate, because the speed of a virtual machine drifts by more than the difference that is measured.
func (e *env) compareCreates(ctx context.Context, c *rig, key, emptyKey, label string) {
	empty, err := e.cluster(ctx, 3)
	if err != nil {
		e.rep.fail(millionPart, label, key, err)
		return
	}
	defer empty.close()
	rows := []Row{
		{Key: emptyKey, What: "creates of 10,000 empty files, 256 callers, in a new cluster"},
		{Key: key, What: label},
		{Key: emptyKey + ".stat", What: "stats of 10,000 files in the new cluster"},
	}
	for range e.trials {
		for i, cluster := range []*rig{empty, c} {
			settle(ctx, empty, c)
			f, err := e.work(ctx, cluster.viaLibrary(), e.createAndStat(trialFiles)...)
			if err != nil {
				e.rep.fail(millionPart, label, key, err)
				return
			}
			rows[i].Values = append(rows[i].Values, f[0].Rate)
			rows[i].Note = "CPU " + quantity(f[0].CPU, "ms") + " each in the last trial"
			if cluster == empty {
				rows[2].Values = append(rows[2].Values, f[1].Rate)
			}
		}
	}
	for _, row := range rows {
		row.Part, row.Unit = millionPart, "/s"
		e.rep.add(row)
	}
}

// settle waits until the nodes are idle. A trial takes half a second, and would otherwise measure how many compactions
// the previous step has left. The rows of addFiles include compactions.
func settle(ctx context.Context, clusters ...*rig) {
	var pids []int
	for _, c := range clusters {
		pids = append(pids, c.pids()...)
	}
	for end := time.Now().Add(settleLimit); time.Now().Before(end); {
		before := ticks(pids)
		if !backoff.Sleep(ctx, time.Second) || ticks(pids)-before < settleCores*float64(len(clusters)) {
			return
		}
	}
}

// addFiles creates files and then stats all of them, so that most are no longer in a memtable. It adds a row for each
// rate, and returns the number of files, or 0 after a failure.
func (e *env) addFiles(ctx context.Context, s system, createKey, statKey string, files int) int {
	e.progressf("%d more files", files)
	f, err := e.workFor(ctx, 2*millionLimit+time.Minute, s, e.createAndStat(files)...)
	if err != nil {
		e.rep.fail(millionPart, thousands(int64(files))+" more files", createKey, err)
		return 0
	}
	row := Row{
		Key: createKey, Part: millionPart, What: "creates of " + thousands(int64(f[0].Count)) + " more files",
		Unit: "/s", Values: []float64{f[0].Rate},
	}
	if f[0].Count < files {
		row.Note = fmt.Sprintf("asked for %s, but the time of %v was up", thousands(int64(files)), millionLimit)
	}
	e.rep.add(row)
	e.rep.add(Row{
		Key: statKey, Part: millionPart, What: "stats of these files", Unit: "/s", Values: []float64{f[1].Rate},
	})
	return f[0].Count
}

// memoryPerFile adds the rows for the servers' memory, in MiB before and after so many files were added.
func (e *env) memoryPerFile(before, after float64, files int) {
	e.rep.add(Row{
		Part: millionPart, What: "memory of all three servers, before and after", Unit: "MiB", Values: []float64{after},
		Note: "before " + quantity(before, "MiB"),
	})
	const more = "memory of all three servers, more per million files"
	if files < enoughFiles {
		e.rep.fail(millionPart, more, "large.memory", fmt.Errorf("%d files are too few to tell", files))
		return
	}
	e.rep.add(Row{
		Key: "large.memory", Part: millionPart, What: more, Unit: "MiB",
		Values: []float64{max(0, after-before) * 1e6 / float64(files)},
	})
}
