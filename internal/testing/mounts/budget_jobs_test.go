package mounts

import (
	"fmt"
	"path"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// fileJob is what a program does with each file of a burst.
type fileJob struct {
	name   string
	exists bool // before the burst
	run    func(p *process, name string)
}

var fileJobs = []fileJob{
	{"O_TRUNC", false, func(p *process, name string) { p.put(name, createOver, "new") }},
	{"O_EXCL", false, func(p *process, name string) { p.put(name, createNew, "new") }},
	{"mkstemp and rename", false, func(p *process, name string) {
		p.put(name+".tmp", unix.O_RDWR|unix.O_CREAT|unix.O_EXCL, "new")
		p.ok(p.rename(name+".tmp", name, 0))
	}},
	{"overwrite", true, func(p *process, name string) { p.put(name, createOver, "new") }},
	{"append", true, func(p *process, name string) { p.put(name, unix.O_WRONLY|unix.O_APPEND, "new") }},
	{"move", true, func(p *process, name string) {
		p.ok(p.rename(name, path.Join(otherDirLike(name), path.Base(name)), 0))
	}},
	{"link", true, func(p *process, name string) { p.ok(p.link(name, name+".link")) }},
}

// jobs shows that write leases cost no request for each file, if a mount is alone in its directory.
func (b budget) jobs(writeBehind bool) {
	b.requestsOnly = true
	b.mount(1, writeBehind)
	for _, top := range []string{writeOnceDir, changeableDir} {
		for _, job := range fileJobs {
			data, names := "old", make([]string, 64)
			if job.name == "append" && !isChangeable(top) {
				data = "" // a write-once file with content refuses it
			}
			for i := range names {
				if names[i] = b.newName(top, "file"); job.exists {
					b.makeFile(names[i], data)
				}
			}
			time.Sleep(idleTime)
			b.run(job.name+" in "+top, 1, len(names), func(p *process, _, i int) { job.run(p, names[i]) })
		}
	}
}

// tar shows that exclusive names and registrations cost no commit for each file, and path checks no query.
func (b budget) tar() {
	b.mount(1, false)
	for _, top := range []string{writeOnceDir, changeableDir} {
		b.run("2 mkdirs and 10 O_EXCL in "+top, 1, 8, on(top+"/I", func(p *process, dir string) {
			doMkdir(p, dir)
			doMkdir(p, dir+"/d")
			for i := range 10 {
				p.put(fmt.Sprint(dir, "/d/", i), createNew, "new")
			}
		}))
	}
}

func (b budget) removeTrees(where string) {
	b.run("", 1, 4, on("/once/tI", doTask))
	time.Sleep(idleTime)
	b.run("rm -r of 10 files, "+where, 1, 4, on("/once/tI", func(p *process, dir string) {
		for i := range 10 {
			doRemove(p, fmt.Sprint(dir, "/", i))
		}
		doRemove(p, dir)
	}))
}

// limitKeys is for operations of all mounts whose keys depend on races for leases, and so fit no table.
func (b budget) limitKeys(name string, limit float64, n int, f step) {
	keys := b.run("", len(b.machines), n, f)[len(costColumns)-1]
	if b.t.Logf("%s: %.0f keys", name, keys); keys > limit {
		b.t.Errorf("%s reads more than %.0f keys", name, limit)
	}
}

// TestBudgetOfManyMounts: mounts that work in their own directories cost each other no messages, apart from renewals.
func TestBudgetOfManyMounts(t *testing.T) {
	needs.Time(t)
	for _, writeBehind := range []bool{false, true} {
		each := map[int]float64{}
		for _, mounts := range []int{2, 200} {
			runBudget(t, nil, func(b budget) {
				const files = 8
				b.mount(mounts, writeBehind)
				for k := range mounts {
					b.makeDir(fmt.Sprint("/once/", k))
				}
				b.run("", mounts, 1, on("/once/K/first", doCreate))
				before := b.messages()
				b.run("", mounts, files, on("/once/K/I", func(p *process, name string) {
					doSynced(p, name)
					doChmod(p, name)
					doStat(p, name)
					p.ok(p.rename(name, name+".done", 0))
				}))
				each[mounts] = float64(b.messages()-before) / float64(mounts*files)
			})
		}
		if t.Logf("write-behind %t: messages by mounts: %v", writeBehind, each); each[200] > 1.2*each[2] {
			t.Error("200 mounts need more than 1.2 times the messages of two")
		}
	}
}

func (b budget) messages() int {
	count := b.cluster.Count
	return count(wire.MethodShard) + count(wire.MethodShardQuery) + count(wire.MethodCdc) + 2*b.cluster.Recalls()
}
