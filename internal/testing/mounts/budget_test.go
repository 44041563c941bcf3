package mounts

import (
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// budget checks what operations cost on the fake clock, where a commit takes 1 ms and a round trip about 0.6 ms.
type budget struct {
	*scenario
	cluster      *memoryCluster
	table        *costTable
	elected      bool
	requestsOnly bool // times and keys differ from run to run
}

// step is the i-th operation of the k-th mount.
type step func(p *process, k, i int)

func (b budget) counts() costs {
	var entries uint64
	for _, n := range b.cluster.Groups() {
		entries += n
	}
	queries := b.cluster.Count(wire.MethodShardQuery)
	return costs{0, float64(entries), float64(b.cluster.Recalls()), float64(queries), float64(b.cluster.keys.Read.Load())}
}

func (b budget) mount(n int, writeBehind bool) {
	for range n {
		b.machines = append(b.machines, b.boot(writeBehind))
	}
}

// run has each of the first mounts do n steps. Without a name it checks nothing.
func (b budget) run(name string, mounts, n int, f step) (all costs) {
	before, begun, waited := b.counts(), time.Now(), time.Duration(0)
	b.mu.Lock()
	for k, m := range b.machines[:mounts] {
		b.spawn(m, func(p *process) {
			for i := range n {
				f(p, k, i)
			}
			p.ok(p.sync())
			waited += time.Since(begun)
		})
	}
	b.supervise()
	b.mu.Unlock()
	each, tolerance := b.counts(), 0.02
	each[0] = 1e3 * waited.Seconds()
	for i := range each {
		each[i] = (each[i] - before[i]) / float64(mounts*n)
	}
	if all = each; len(b.machines) > 1 || b.elected { // queries and keys then differ from run to run
		each, tolerance = each[:3], 0.1
	}
	if b.requestsOnly {
		each = costs{math.NaN(), each[1], each[2], each[3]}
	}
	if name != "" {
		b.table.check(name, tolerance, each)
	}
	time.Sleep(3 * time.Second)
	return all
}

// dirPerShard returns directories in n different shards.
func (b budget) dirPerShard(n int) (dirs []string) {
	for seen := map[eggs.ShardID]bool{}; len(dirs) < n; {
		name := fmt.Sprint("/d", b.next())
		if shard := b.makeDir(name).Shard(); !seen[shard] {
			seen[shard], dirs = true, append(dirs, name)
		}
	}
	return dirs
}

// on returns a step for the path in which K and I stand for the mount and the operation.
func on(pattern string, f func(*process, string)) step {
	return func(p *process, k, i int) {
		f(p, strings.NewReplacer("K", fmt.Sprint(k), "I", fmt.Sprint(i)).Replace(pattern))
	}
}

func doCreate(p *process, name string) { p.put(name, createOver, strings.Repeat("x", 3901)) }
func doRemove(p *process, name string) { p.ok(p.remove(name)) }
func doChmod(p *process, name string)  { p.ok(p.chmod(name, 0o600)) }
func doMkdir(p *process, name string)  { _, err := p.mkdir(name); p.ok(err) }
func doStat(p *process, name string)   { _, err := p.stat(name); p.ok(err, eggs.NotExist) }

func doSynced(p *process, name string) {
	d, err := p.open(name, createOver)
	_ = p.ok(err) && p.ok(p.write(d, 0, "data")) && p.ok(p.fsync(d)) && p.ok(p.close(d))
}

func doTask(p *process, dir string) {
	doMkdir(p, dir)
	for i := range 10 {
		doCreate(p, fmt.Sprint(dir, "/", i))
	}
}

// checkBudget compares the operations of f with one table.
func checkBudget(t *testing.T, name string, f func(budget)) error {
	table := openCostTable(name)
	runBudget(t, table, f)
	return table.close()
}

func runBudget(t *testing.T, table *costTable, f func(budget)) {
	bubble.Run(t, func(t *testing.T) {
		s := newScenario(t, 1, inMemory, io.Discard)
		c := s.cluster.(*memoryCluster)
		c.SlowCommits(time.Millisecond)
		f(budget{scenario: s, cluster: c, table: table})
		require.NoError(t, s.end())
	})
}

// TestBudget compares costs with testdata/budget. A commit that raises one says why.
func TestBudget(t *testing.T) {
	needs.Time(t)
	part := func(name string, f func(budget)) {
		t.Run(name, func(t *testing.T) { require.NoError(t, checkBudget(t, name, f)) })
	}
	part("alone", func(b budget) { b.alone(false) })
	part("write-behind", func(b budget) { b.alone(true) })
	part("tar", budget.tar)
	t.Run("home", budgetOfHome)
	part("jobs", func(b budget) { b.jobs(false) })
	part("jobs-write-behind", func(b budget) { b.jobs(true) })
	part("together", budget.together)
	part("trees", budget.trees)
	part("link-calls", budget.linksAndMoves)
	part("aged", budget.aged)
	part("failover", budget.afterElection)
}

func (b budget) alone(writeBehind bool) {
	b.mount(1, writeBehind)
	b.run("create", 1, 200, on("/once/I", doCreate))
	b.run("create, fsync", 1, 100, on("/once/sI", doSynced))
	b.run("stat", 1, 200, on("/once/I", doStat))
	b.run("unlink", 1, 200, on("/once/I", doRemove))
	b.run("mkdir, parent's shard", 1, 16, on("/once/dI", doMkdir))
	b.run("rmdir, parent's shard", 1, 16, on("/once/dI", doRemove))
	b.removeTrees("parent's shard")
	b.dirPerShard(2)
	b.run("mkdir, another shard", 1, 64, on("/once/dI", doMkdir))
	b.run("rmdir, another shard", 1, 64, on("/once/dI", doRemove))
	b.removeTrees("another shard")
}

func (b budget) together() {
	b.mount(8, false)
	b.run("", 8, 1, on("/once/K", doMkdir))
	b.run("8 mounts create, own directories", 8, 50, on("/once/K/I", doCreate))
	b.limitKeys("a create in a small directory", 130, 15, on("/elsewhere/aK-I", doCreate)) // usually about 90
	b.run("8 mounts create, one large directory", 8, 50, on("/elsewhere/K-I", doCreate))
	b.run("8 mounts: mkdir and 10 files, own parents", 8, 12, on("/once/K/tI", doTask))
	b.limitKeys("a mkdir and 10 files under one parent", 275, 12, on("/once/tK-I", doTask))
}

func (b budget) aged() {
	b.mount(16, false)
	dirs := b.dirPerShard(64)
	b.run("", 1, 100, on("/once/I", doCreate))
	b.run("chmod, 15 new idle mounts", 1, 100, on("/once/I", doChmod))
	walk := func(p *process, _, i int) { doStat(p, dirs[i]+"/x") }
	b.run("", 16, len(dirs), walk)
	b.run("chmod, 15 idle mounts have seen its shard", 1, 100, on("/once/I", doChmod))
}

func (b budget) afterElection() {
	b.elected = true
	dirs := b.dirPerShard(16)
	first := func(name string) {
		b.cluster.elect()
		begun := time.Now()
		b.makeFile(b.newName("/once", "f"), "x")
		b.table.check(name, 0.02, costs{float64(time.Since(begun).Milliseconds())})
	}
	first("create after an election, never mounted")
	b.mount(1, false)
	b.run("", 1, 1, on("/once/x", doStat))
	first("create after an election, after one stat")
	b.machines = append([]*machine{b.boot(true)}, b.machines...)
	b.run("", 1, len(dirs), func(p *process, _, i int) { doCreate(p, dirs[i]+"/f") })
	b.machines[0].fs.Close()
	b.observed(b.machines[0].client.Close())
	b.machines = b.machines[1:]
	b.cluster.elect()
	time.Sleep(time.Minute)
	b.run("stat per shard, write-behind mount has left", 1, len(dirs), func(p *process, _, i int) {
		doStat(p, dirs[i]+"/f")
	})
}
