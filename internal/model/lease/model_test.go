package lease

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/patch"
	"eggsfs/internal/testing/seed"
)

// The model has one shard with two directories and a few names, whose values are versions: the ids of files. A file's
// attributes are versions, too. Clients look up, change and list; messages are delayed or lost, clients are paused,
// leaders are deposed. Every read must be linearizable.

const (
	modelNames   = 4
	modelClients = 3
	modelTime    = 20 * time.Second
)

var modelDirs = []uint64{uint64(eggs.MakeInodeID(eggs.KindDirectory, 1)), uint64(eggs.MakeInodeID(eggs.KindDirectory, 2))}

func modelFile(version uint64) uint64 { return uint64(eggs.MakeInodeID(eggs.KindFile, version)) }

type attr struct{ version uint64 }

// register is a value that changes: a name's target, or a file's attributes. Versions rise in the order of commits.
type register struct {
	version uint64
	seen    uint64 // the latest version that a finished operation knows of
}

type model struct {
	t     *testing.T
	rng   *rand.Rand
	begin time.Time

	mu      sync.Mutex
	last    uint64
	term    uint64
	table   *Table
	regs    map[Touch]*register
	clients map[uint64]*modelClient // by holder
	reads   int
	hits    int
}

func (m *model) now() time.Duration { return time.Since(m.begin) }

func (m *model) chance(n int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rng.IntN(n) == 0
}

// travel delays a message. It returns false if the message is lost.
func (m *model) travel() bool {
	m.mu.Lock()
	d := time.Duration(m.rng.IntN(3000)) * time.Microsecond
	if m.rng.IntN(40) == 0 {
		d += time.Duration(m.rng.IntN(600)) * time.Millisecond
	}
	lost := m.rng.IntN(60) == 0
	m.mu.Unlock()
	time.Sleep(d + time.Nanosecond)
	return !lost
}

func (m *model) reg(t Touch) *register {
	r := m.regs[t]
	if r == nil {
		r = &register{}
		m.regs[t] = r
	}
	return r
}

// elect deposes the leader. The next one lets changes wait, since there are leases.
func (m *model) elect() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.term++
	term := m.term
	m.table = NewTable(time.Now().Add(Lapse), nil, func(holder uint64, r Recall) {
		go func() {
			if m.travel() {
				m.mu.Lock()
				c := m.clients[holder]
				m.mu.Unlock()
				if c != nil {
					c.recalled(term, holder, r)
				}
			}
		}()
	})
	if term%4 == 0 {
		NewBudget(bytesOf(modelClients)).Add(0, m.table) // for one directory
	}
}

func (m *model) leader() (*Table, uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.table, m.term
}

// modelClient is a client with its cache. It becomes a new holder when it does not know whether a change happened.
type modelClient struct {
	m       *model
	mu      sync.Mutex
	holder  uint64
	cache   *Cache[attr]
	resumed chan struct{} // closed when the process resumes; nil while it runs
}

func (c *modelClient) renew() {
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cache != nil {
		c.cache.Close()
	}
	c.m.last++
	c.holder = c.m.last
	c.cache = NewCache(c.m.now, func(a *attr) int64 { return int64(a.version) })
	if c.holder%4 == 0 {
		c.cache.sweepAt = 4 // marks are forgotten now and then
	}
	c.m.clients[c.holder] = c
}

// present waits while the process is paused.
func (c *modelClient) present() (uint64, *Cache[attr]) {
	for {
		c.mu.Lock()
		holder, cache, resumed := c.holder, c.cache, c.resumed
		c.mu.Unlock()
		if resumed == nil {
			return holder, cache
		}
		<-resumed
	}
}

// stop pauses the process for a while.
func (c *modelClient) stop(d time.Duration) {
	resumed := make(chan struct{})
	c.mu.Lock()
	c.resumed = resumed
	c.mu.Unlock()
	time.Sleep(d)
	c.mu.Lock()
	c.resumed = nil
	c.mu.Unlock()
	close(resumed)
}

func (c *modelClient) recalled(term, holder uint64, r Recall) {
	now, cache := c.present()
	if now == holder {
		cache.Recall(r.Inodes)
	}
	if c.m.travel() {
		if t, current := c.m.leader(); current == term {
			t.Answered(holder, []uint64{r.Number})
		}
	}
}

// read reads a name and its file's attributes, from the cache if possible.
func (c *modelClient) read(dir uint64, name string) {
	m := c.m
	_, cache := c.present()
	m.mu.Lock()
	m.reads++
	r := m.reg(Touch{Inode: dir, Name: name})
	least := r.seen
	m.mu.Unlock()
	for range 3 {
		c.present()
		e, state, _ := cache.Lookup(dir, name, eggs.NameHash(name))
		switch state {
		case Hit:
			m.mu.Lock()
			m.hits++
			m.mu.Unlock()
			m.check(fmt.Sprintf("a look-up of %d/%s from the cache", dir&7, name), r, least, eggs.InodeID(e.Target).Number())
			if e.Target != 0 {
				c.readAttr(cache, e.Target)
			}
			return
		case Expired:
			if !c.keep() {
				return
			}
			continue
		}
		c.ask(dir, name, least)
		return
	}
}

func (c *modelClient) readAttr(cache *Cache[attr], file uint64) {
	m := c.m
	m.mu.Lock()
	r := m.reg(Touch{Inode: file})
	least := r.seen
	m.mu.Unlock()
	c.present()
	a, state, _ := cache.Attr(file)
	if state == Hit {
		m.check(fmt.Sprintf("attributes of %d from the cache", file), r, least, a.version)
	} else if state == Miss {
		c.askMoved(file)
	}
}

// askMoved leases a file by its id, as if its name were in another shard.
func (c *modelClient) askMoved(file uint64) {
	m := c.m
	holder, cache := c.present()
	q, name := cache.Begin(), cache.Moved(file)
	arrived := m.travel()
	table, term := m.leader()
	g, leased := table.Grant(holder, file)
	m.mu.Lock()
	a := attr{m.reg(Touch{Inode: file}).version}
	m.mu.Unlock()
	time.Sleep(100 * time.Microsecond)
	if _, now := m.leader(); !arrived || !leased || now != term || !g.Covers(file) || !m.travel() {
		cache.End(q)
		return
	}
	c.present()
	cache.GrantedMoved(q, Epoch{0, term, g.Generation}, name, a)
}

// readTimes reads the attributes of a directory, which every change of its names changes, too.
func (c *modelClient) readTimes(dir uint64) {
	m := c.m
	_, cache := c.present()
	m.mu.Lock()
	r := m.reg(Touch{Inode: dir})
	least := r.seen
	m.mu.Unlock()
	a, state, _ := cache.Attr(dir)
	switch state {
	case Hit:
		m.check(fmt.Sprintf("attributes of directory %d from the cache", dir&7), r, least, a.version)
	case Expired:
		c.keep()
	default:
		c.ask(dir, "0", 0)
	}
}

// check fails if a version is older than one that was seen before the read began, or is not committed yet.
func (m *model) check(what string, r *register, least, got uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if got < least || got > r.version {
		m.t.Errorf("%v: %s got version %d; before the read a caller had seen %d, now it is %d", m.now(), what, got, least,
			r.version)
	}
	r.seen = max(r.seen, got)
}

// keep renews the leases.
func (c *modelClient) keep() bool {
	holder, cache := c.present()
	q := cache.Begin()
	defer cache.End(q)
	if !c.m.travel() {
		return false
	}
	table, term := c.m.leader()
	generation, unanswered, ok := table.Renew(holder)
	if _, now := c.m.leader(); now != term || !c.m.travel() {
		return false
	}
	c.present() // it may be paused
	if !ok {
		cache.Void(0)
		return true
	}
	var numbers []uint64
	for _, r := range unanswered {
		cache.Recall(r.Inodes)
		numbers = append(numbers, r.Number)
	}
	if len(numbers) > 0 {
		if c.m.travel() {
			table.Answered(holder, numbers)
		}
		return true
	}
	cache.Renewed(q, Epoch{0, term, generation})
	return true
}

// ask asks the leader for a name, or for the whole directory.
func (c *modelClient) ask(dir uint64, name string, least uint64) {
	m := c.m
	holder, cache := c.present()
	q := cache.Begin()
	if !m.travel() {
		cache.End(q)
		return
	}
	table, term := m.leader()
	reading := table.Read(holder, []uint64{dir})
	defer reading.End()
	_ = reading.Wait(context.Background())
	g, leased := table.Grant(holder, dir)
	exclusive := leased && m.chance(2) && table.Exclusively(holder, dir)
	time.Sleep(time.Duration(100) * time.Microsecond)
	reply := Reply[attr]{Dir: dir, Only: m.chance(2), To: math.MaxUint64, Exclusive: exclusive}
	m.mu.Lock()
	times := m.reg(Touch{Inode: dir})
	reply.Attr = &attr{times.version}
	if m.term != term {
		m.mu.Unlock()
		cache.End(q)
		return
	}
	r := m.reg(Touch{Inode: dir, Name: name})
	got := r.version
	for n := range modelNames {
		of := fmt.Sprint(n)
		v := m.reg(Touch{Inode: dir, Name: of}).version
		if reply.Only && of != name || v == 0 && !reply.Only {
			continue
		}
		e := Entry[attr]{Name: of, Hash: eggs.NameHash(of)}
		if v != 0 {
			if e.Target = modelFile(v); leased && g.Covers(e.Target) {
				e.Attr = &attr{m.reg(Touch{Inode: e.Target}).version}
			}
		}
		reply.Names = append(reply.Names, e)
	}
	m.mu.Unlock()
	if !m.travel() {
		cache.End(q)
		return
	}
	c.present()
	if leased {
		cache.Granted(q, Epoch{0, term, g.Generation}, reply)
	} else {
		cache.Denied(q, dir, reply.Attr)
	}
	m.check(fmt.Sprintf("a look-up of %d/%s", dir&7, name), r, least, got)
	m.check(fmt.Sprintf("attributes of directory %d", dir&7), times, 0, reply.Attr.version)
}

// change gives a name another file, or changes the attributes of the one that it has.
func (c *modelClient) change(dir uint64, name string, attributes bool) {
	m := c.m
	holder, cache := c.present()
	t := Touch{Inode: dir, Name: name}
	if attributes {
		m.mu.Lock()
		v := m.reg(t).version
		m.mu.Unlock()
		if v == 0 {
			return
		}
		t = Touch{Inode: modelFile(v)} // a program has it open, whatever the client knows of its directory
	}
	o := cache.Change([]Touch{t})
	type answer struct {
		made uint64 // the version
		out  *Outcome[attr]
	}
	done := make(chan answer, 1)
	go func() { // the request, which cannot be canceled
		if !m.travel() {
			return
		}
		table, term := m.leader()
		change := table.ChangeSent(holder, Inodes([]Touch{t}))
		defer change.End()
		generation, unanswered, leased := table.Renew(holder)
		_ = change.Wait(context.Background())
		time.Sleep(time.Duration(500) * time.Microsecond)
		m.mu.Lock()
		if m.term != term {
			m.mu.Unlock()
			return
		}
		m.last++
		r := m.reg(t)
		r.version = m.last
		made := r.version
		if !attributes {
			m.reg(Touch{Inode: dir}).version = m.last
		}
		var out *Outcome[attr]
		if change.BeginReply(); !attributes {
			table.NoteCreated(holder, modelFile(r.version))
		}
		if leased && len(unanswered) == 0 && change.Covers(t.Inode) {
			out = &Outcome[attr]{Epoch: Epoch{0, term, generation}, Dir: dir, Attrs: map[uint64]*attr{}}
			out.Exclusive = !attributes && table.Exclusively(holder, dir)
			if attributes {
				out.Attrs[t.Inode] = &attr{r.version}
			} else {
				out.Attrs[dir] = &attr{r.version}
				out.Names = []Entry[attr]{{
					Name: name, Hash: eggs.NameHash(name), Target: modelFile(r.version), Attr: &attr{},
				}}
			}
		}
		m.mu.Unlock()
		if m.travel() {
			done <- answer{made, out}
		}
	}()
	timeout := time.NewTimer(time.Duration(1+m.last%7) * 300 * time.Millisecond)
	defer timeout.Stop()
	select {
	case a := <-done:
		c.present()
		o.End(a.out)
		m.mu.Lock()
		r := m.reg(t)
		r.seen = max(r.seen, a.made) // whoever made it knows it
		if a.out != nil {
			for id, a := range a.out.Attrs {
				r := m.reg(Touch{Inode: id})
				r.seen = max(r.seen, a.version)
			}
		}
		m.mu.Unlock()
	case <-timeout.C:
		o.End(nil)
		c.renew()
	}
}

func (m *model) run() {
	end := make(chan struct{})
	var all sync.WaitGroup
	m.elect()
	clients := make([]*modelClient, modelClients)
	for i := range clients {
		clients[i] = &modelClient{m: m}
		clients[i].renew()
		for thread := range 2 {
			all.Go(func() {
				for m.now() < modelTime {
					m.mu.Lock()
					dir, name := modelDirs[m.rng.IntN(2)], fmt.Sprint(m.rng.IntN(modelNames))
					what, pause := m.rng.IntN(100), time.Duration(m.rng.IntN(20_000_000))
					busy := (int(m.now()/(2*time.Second))+thread)%2 == 0
					m.mu.Unlock()
					switch {
					case what < 4, busy && what < 20:
						clients[i].change(dir, name, what%2 == 0)
					case what%3 == 0:
						clients[i].readTimes(dir)
					default:
						clients[i].read(dir, name)
					}
					time.Sleep(pause + time.Nanosecond)
				}
			})
		}
	}
	go func() {
		for {
			m.mu.Lock()
			wait := time.Duration(m.rng.IntN(1500)) * time.Millisecond
			what, long, c := m.rng.IntN(3), time.Duration(m.rng.IntN(900))*time.Millisecond, clients[m.rng.IntN(modelClients)]
			m.mu.Unlock()
			select {
			case <-end:
				return
			case <-time.After(wait):
			}
			if what == 0 {
				m.elect()
			} else {
				c.stop(long)
			}
		}
	}()
	all.Wait()
	close(end)
	time.Sleep(modelTime) // delivers the messages in flight
}

// TestModel runs random histories. Reads from the cache must be as consistent as reads from the leader.
func TestModel(t *testing.T) {
	needs.Time(t)
	n := 50
	if os.Getenv(patch.Variable) != "" { // a guard is removed, and the first failure ends the test
		n *= 3
	}
	runs := slices.Collect(seed.Runs(t, n))
	reads, hits := 0, 0
	for _, seed := range runs {
		if t.Failed() {
			return
		}
		synctest.Test(t, func(t *testing.T) {
			m := &model{
				t: t, rng: rand.New(rand.NewPCG(seed, 1)), begin: time.Now(), last: 100,
				regs: map[Touch]*register{}, clients: map[uint64]*modelClient{},
			}
			m.run()
			reads, hits = reads+m.reads, hits+m.hits
			if t.Failed() {
				t.Logf("seed %d", seed)
			}
		})
	}
	if len(runs) >= n && hits < reads/5 {
		t.Errorf("%d of %d reads were cache hits", hits, reads)
	}
	t.Logf("%d reads, %d cache hits", reads, hits)
}
