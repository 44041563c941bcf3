package blockd

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// syncTime is how long each sync of a batchRig takes.
const syncTime = 10 * time.Millisecond

// batchRig is a disk that logs the steps of its block files.
type batchRig struct {
	*rig
	mu    sync.Mutex
	steps []string
	fail  string // the next such step fails
}

// newBatchRig returns a disk whose last commit has taken two syncs.
func newBatchRig(t *testing.T, class uint8) *batchRig {
	r := &batchRig{}
	r.rig = newPipeRig(t, 1, inFiles, func(c *Config) { c.Disks[0].Class, c.Disks[0].fault = class, r.call })
	for range 2 {
		require.NoError(t, <-r.begin(100)())
	}
	r.takeSteps()
	return r
}

func (r *batchRig) call(op, name string) error {
	if op != "write" && op != "sync" && op != "rename" {
		return nil
	}
	step := op
	if op == "sync" {
		time.Sleep(syncTime)
		if filepath.Dir(name) == blocksName {
			step = "syncdir"
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if step != "write" || len(r.steps) == 0 || r.steps[len(r.steps)-1] != step {
		r.steps = append(r.steps, step)
	}
	if step == r.fail {
		r.fail = ""
		return syscall.ENOSPC
	}
	return nil
}

// takeSteps returns the steps since the last call, with consecutive writes as one.
func (r *batchRig) takeSteps() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	steps := strings.Join(r.steps, " ")
	r.steps = nil
	return steps
}

// announce sends a put without its data.
func (r *batchRig) announce(n uint64) (p *peer, data []byte) {
	id := eggs.MakeBlockID(1, n)
	p, data = r.pipe(), pattern(id, pageSize)
	require.NoError(r.t, p.send(putRequest(p.writeCert(r.disk(0).id, id, data)), sumsOf(data)))
	synctest.Wait()
	return p, data
}

// begin announces a put. finish sends its data, and does not wait for the result.
func (r *batchRig) begin(n uint64) (finish func() <-chan error) {
	p, data := r.announce(n)
	return func() <-chan error {
		result := make(chan error, 1)
		_, err := p.nc.Write(data)
		require.NoError(r.t, err)
		go func() {
			_, err := p.receive()
			result <- err
		}()
		synctest.Wait()
		return result
	}
}

// TestGroupCommit: concurrent puts to a hard disk take each step together, and a later put writes nothing meanwhile.
// A step that fails costs exactly the puts that depend on it their proofs.
func TestGroupCommit(t *testing.T) {
	for _, c := range []struct {
		fail, steps string
		proofs      int
	}{
		{"", "write sync sync rename rename syncdir", 3},
		{"sync", "write sync sync rename syncdir", 2},
		{"rename", "write sync sync rename rename syncdir", 2},
		{"syncdir", "write sync sync rename rename syncdir", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newBatchRig(t, eggs.ClassHDD)
			r.mu.Lock()
			r.fail = c.fail
			r.mu.Unlock()
			first, second := r.begin(1), r.begin(2)
			results := []<-chan error{first(), second()}
			time.Sleep(syncTime * 3 / 2)
			results = append(results, r.begin(3)())
			proofs := 0
			for i, result := range results {
				if <-result == nil {
					proofs++
					_, err := os.Stat(r.file(0, eggs.MakeBlockID(1, uint64(i+1))))
					require.NoError(t, err)
				}
			}
			if steps := r.takeSteps(); steps != c.steps+" write sync rename syncdir" || proofs != c.proofs {
				t.Errorf("failing %q: steps %q, proofs %v", c.fail, steps, proofs)
			}
		})
	}
}

// TestStalledSender: a put to a hard disk waits for a stalled one only as long as a commit takes, and not for one that
// has hung up. A put to flash never waits.
func TestStalledSender(t *testing.T) {
	const commit = 2 * syncTime
	for class, gather := range map[uint8]time.Duration{eggs.ClassHDD: commit, eggs.ClassFlash: 0} {
		synctest.Test(t, func(t *testing.T) {
			r := newBatchRig(t, class)
			stalled, _ := r.announce(1)
			for _, want := range []time.Duration{gather + commit, commit} {
				began := time.Now()
				require.NoError(t, <-r.begin(2)())
				if took := time.Since(began); took != want {
					t.Errorf("class %v: the put took %v, want %v", class, took, want)
				}
				stalled.nc.Close()
			}
		})
	}
}
