package blockd

import (
	"maps"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// TestErasesShareSync: erases that reach a hard disk within a few milliseconds take one sync. They yield to its clients,
// but not for so long that their senders give up. On other disks they wait for nothing.
func TestErasesShareSync(t *testing.T) {
	const erases, apart = 16, time.Millisecond / 2
	for name, x := range map[string]struct {
		class  uint8
		client time.Duration // how long one uses the disk
		took   time.Duration
		syncs  int64
	}{
		"flash":            {eggs.ClassFlash, time.Minute, erases * apart, erases},
		"behind a client":  {eggs.ClassHDD, 900 * time.Millisecond, 900*time.Millisecond + eraseCommitDelay, 1},
		"a stalled client": {eggs.ClassHDD, time.Minute, eraseGatherTime + maxEraseWait + eraseCommitDelay, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var syncs atomic.Int64
			r := newPipeRig(t, 1, func(c *Config) {
				c.Disks[0].Class = x.class
				c.Disks[0].fault = func(op, name string) error {
					if op == "sync" && filepath.Base(name) == journalName {
						syncs.Add(1)
					}
					return nil
				}
			})
			s, rate := r.disk(0), diskqueue.Rate{Spinning: true}
			rate.Bytes = rate.Charge(diskqueue.CostOfErases(erases)) // one group a second
			s.queue.SetRate(diskqueue.Repair, rate)
			s.queue.Begin(diskqueue.Client)
			defer time.AfterFunc(x.client, func() { s.queue.End(diskqueue.Client) }).Stop()
			syncs.Store(0)
			begin := time.Now()
			var wg sync.WaitGroup
			for n := range uint64(erases) {
				p := r.pipe()
				wg.Go(func() {
					if err := p.erase(s.id, eggs.MakeBlockID(1, n+1), 0); err != nil {
						t.Error(err)
					}
				})
				time.Sleep(apart)
			}
			wg.Wait()
			if took := time.Since(begin); took != x.took || syncs.Load() != x.syncs {
				t.Errorf("%s: %d syncs in %v, want %d in %v", name, syncs.Load(), took, x.syncs, x.took)
			}
		})
	}
}

// eraseTogether erases the blocks from first to last at the same time, and calls proved after each proof.
func (h *history) eraseTogether(first, last uint64, proved func()) {
	var wg sync.WaitGroup
	for n := first; n <= last; n++ {
		here, there := net.Pipe()
		go h.server.ServeConn(there)
		wg.Go(func() {
			defer here.Close()
			id, p := eggs.MakeBlockID(1, n), &peer{h.t, here, h.keys}
			h.promise(id, undecided)
			if err := p.erase(h.disk(0).id, id, uint64(eggs.MakeBlockID(1, n+1))); err != nil {
				h.t.Error(err)
			}
			h.promise(id, erased)
			proved()
		})
	}
	wg.Wait()
}

// TestPowerLossInEraseGroups is TestPowerLoss for erases that share their syncs, and rewrite the journal meanwhile.
func TestPowerLossInEraseGroups(t *testing.T) {
	needs.Time(t)
	top := tmpfs(t, "64m")
	v := &volatileDisk{t: t, root: filepath.Join(top, "disk"), rng: seed.Rand(t, 0), inodes: map[uint64]*inode{}}
	var mu sync.Mutex
	var checks []func()
	var erasing atomic.Pointer[history]
	cut := func(op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		changes := slices.Contains([]string{"sync", "write", "truncate", "rename", "remove", "punch", "proof"}, op)
		if h := erasing.Load(); h != nil && changes {
			h.mu.Lock()
			defer h.mu.Unlock()
			for _, survives := range []float64{0, 0.5, 1} {
				files, promises, image := map[string][]byte{}, maps.Clone(h.promises), filepath.Join(top, "image")
				v.image(files, ".", survives)
				checks = append(checks, func() {
					restore(t, image, files)
					checkDisk(t, image, promises)
				})
			}
		}
		if op == "sync" {
			v.sync(name)
		}
		return nil
	}
	h := openTiny(t, v.root, cut)
	h.server.Close()
	h.config.Disks[0].Class = eggs.ClassHDD
	h.open()
	require.NoError(t, h.disk(0).serving(true))
	for n := range uint64(18) {
		h.put(n + 1)
	}
	erasing.Store(h)
	for first := uint64(1); first <= 16; first += 4 {
		h.eraseTogether(first, first+3, func() { cut("proof", "") })
	}
	h.server.Close()
	for _, i := range v.inodes {
		i.file.Close()
	}
	t.Log(len(checks), "crashes")
	for _, check := range checks {
		check()
	}
}

// A large file is erased span by span, so a second for each would take hours for a TiB during a rebuild.
func TestLoneEraseWaitsBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue, begin := diskqueue.New(), time.Now()
		queue.SetRate(diskqueue.Repair, diskqueue.Rate{Bytes: 1, Spinning: true})
		if new(eraseGroups).await(t.Context(), queue); time.Since(begin) > 100*time.Millisecond {
			t.Errorf("it has waited for %v", time.Since(begin))
		}
	})
}
