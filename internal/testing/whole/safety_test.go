package whole

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// TestHealthyMeansSafe: whenever the status says healthy, every file can be read, has the parity of the default policy,
// and survives the loss of any node. Only damage that no reader or scrub has met may be hidden. The cluster begins with
// one disk, grows unevenly, and then loses nodes and blocks at random. The truth is read from the disks' directories.
func TestHealthyMeansSafe(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		w := &safetyRun{scenario: s, rng: seed.Rand(s.t, 33), files: map[string]*safeFile{}, removed: map[uint64]*removal{}}
		s.Servers[0].disks, s.Servers[1].disks, s.Servers[2].disks = 1, 3+w.rng.IntN(3), 1+w.rng.IntN(3)
		s.blockFiles = true
		require.NoError(s.t, s.Servers[0].Start())
		s.exists = true
		s.connect()
		require.NoError(s.t, s.client.SetPolicy(s.t.Context(), eggs.Root, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
		w.untilHealthy()
		w.write()
		require.NoError(s.t, s.Ready())
		w.untilHealthy()
		steps := []func(){w.write, w.outage, w.hiddenDamage, w.scrubbedDamage, w.loss, w.lossAndRestart}
		for _, i := range w.rng.Perm(len(steps)) {
			steps[i]()
			w.untilHealthy()
		}
	})
}

// safetyRun is the state of TestHealthyMeansSafe.
type safetyRun struct {
	*scenario
	rng     *rand.Rand
	written int
	files   map[string]*safeFile
	removed map[uint64]*removal // by block
}

type safeFile struct {
	id   eggs.InodeID
	data []byte
}

// removal is a block that the test has removed from its disk.
type removal struct {
	from *Server
	met  bool
}

func (w *safetyRun) write() {
	for _, size := range []int{20_000, 200_000} { // one of each class of the default policy
		data := make([]byte, size+w.rng.IntN(size))
		for i := range data {
			data[i] = byte(w.rng.Uint32())
		}
		w.written++
		name := fmt.Sprint("f", w.written)
		f, err := w.client.Create(w.t.Context(), eggs.Root, name, client.CreateOptions{Mode: 0o644})
		require.NoError(w.t, err)
		_, err = f.Write(data)
		require.NoError(w.t, err)
		_, err = f.Close(w.t.Context())
		require.NoError(w.t, err)
		w.files[name] = &safeFile{f.ID(), data}
	}
}

// outage writes while a node is down, which gives narrow or crowded spans.
func (w *safetyRun) outage() {
	require.NoError(w.t, w.Kill([]*Server{w.Servers[w.rng.IntN(len(w.Servers))]}))
	w.observe()
	w.write()
	w.observe()
	require.NoError(w.t, w.Ready())
}

func (w *safetyRun) hiddenDamage() { w.damage(func(eggs.Parity) int { return 1 }) }

func (w *safetyRun) scrubbedDamage() {
	w.hiddenDamage()
	verifier := repair.NewVerifier(w.client, repair.VerifierConfig{Rate: -1, Bad: func(b *wire.BadBlock) {
		require.NoError(w.t, client.ReportBad(w.t.Context(), w.client, b))
		w.removed[b.Block].met = true
	}})
	require.NoError(w.t, verifier.All(w.t.Context()))
}

// loss destroys a file, which a reader notices. The cluster is not healthy until the file is deleted.
func (w *safetyRun) loss() { w.lose(func() {}) }

// lossAndRestart is loss with a restart of all nodes, which forget what they have only in memory.
func (w *safetyRun) lossAndRestart() {
	w.lose(func() {
		require.NoError(w.t, w.Kill(w.Servers))
		require.NoError(w.t, w.Ready())
	})
}

func (w *safetyRun) lose(then func()) {
	name, blocks := w.damage(func(p eggs.Parity) int { return int(p.P) + 1 })
	reader, _, err := w.Client(w.t.Context(), time.Minute)
	require.NoError(w.t, err)
	if err := w.read(reader, w.files[name]); eggs.KindOf(err) != eggs.IO {
		w.t.Fatalf("reading %s, which is lost: %v", name, err)
	}
	require.NoError(w.t, reader.Close())
	for _, b := range blocks {
		w.removed[b].met = true
	}
	counted := func() error {
		if st := w.observe(); st.Safety.GetLost().GetFiles() != 1 || st.Health != client.Unavailable {
			return fmt.Errorf("%s: %v", st.Health, st.Safety)
		}
		return nil
	}
	w.observe()
	w.await("the file is counted as lost", counted)
	then()
	w.observe()
	w.await("the file is still counted as lost", counted)
	require.NoError(w.t, w.client.Unlink(w.t.Context(), eggs.Root, name, 0))
	delete(w.files, name)
	w.write()
}

// damage removes blocks of a random file that has no damage yet.
func (w *safetyRun) damage(count func(eggs.Parity) int) (name string, blocks []uint64) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(w.files)), func(name string) bool {
		return slices.ContainsFunc(w.spanOf(w.files[name]).Blocks, func(b *wire.Certificate) bool {
			return w.removed[b.Block] != nil
		})
	})
	if len(names) == 0 {
		w.write()
		return w.damage(count)
	}
	name = names[w.rng.IntN(len(names))]
	span := w.spanOf(w.files[name])
	for _, i := range w.rng.Perm(len(span.Blocks))[:count(span.Parity)] {
		server, path := w.find(span.Blocks[i].Block)
		require.NoError(w.t, os.Remove(path))
		w.removed[span.Blocks[i].Block] = &removal{from: server}
		blocks = append(blocks, span.Blocks[i].Block)
	}
	return name, blocks
}

func (w *safetyRun) spanOf(f *safeFile) *client.BlockSpan {
	spans, _, err := w.client.BlockSpans(w.t.Context(), f.id, 0)
	require.NoError(w.t, err)
	return spans[0]
}

// find returns the running node whose directory has a block, nil if none does.
func (w *safetyRun) find(block uint64) (*Server, string) {
	for _, s := range w.Servers {
		found, err := filepath.Glob(filepath.Join(s.data, "blocks/*/blocks/*", eggs.BlockID(block).String()))
		require.NoError(w.t, err)
		if len(found) > 0 && s.running() != nil {
			return s, found[0]
		}
	}
	return nil, ""
}

func (w *safetyRun) read(c *client.Client, f *safeFile) error {
	r, err := c.Open(w.t.Context(), f.id)
	if err != nil {
		return err
	}
	defer r.Close()
	got := make([]byte, len(f.data))
	if _, err := r.ReadAt(got, 0); err != nil && err != io.EOF {
		return err
	}
	if !bytes.Equal(got, f.data) {
		return errors.New("wrong bytes")
	}
	return nil
}

// untilHealthy observes the cluster until it is healthy, which it must become by itself.
func (w *safetyRun) untilHealthy() {
	w.t.Helper()
	check := func() error {
		if st := w.observe(); st.Health != client.Healthy {
			return fmt.Errorf("%s: %v", st.Health, st.Problems)
		}
		return nil
	}
	if check() != nil {
		w.await("the cluster is healthy", check)
	}
}

// observe asks for the status, and checks the property if that is healthy.
func (w *safetyRun) observe() *client.ClusterStatus {
	w.t.Helper()
	st, err := w.client.ClusterStatus(w.t.Context())
	if err != nil {
		return &client.ClusterStatus{Health: err.Error()}
	}
	if st.Health == client.Healthy {
		for name, f := range w.files {
			if err := w.safe(f); err != nil {
				w.t.Fatalf("the status is healthy with %v, but %s: %v", st.Safety, name, err)
			}
		}
	}
	return st
}

// safe checks a file against what the default policy promises for the nodes that have joined.
func (w *safetyRun) safe(f *safeFile) error {
	nodes, disks := 0, 0
	for _, s := range w.Servers {
		if _, err := os.Stat(s.data); err == nil {
			nodes, disks = nodes+1, disks+s.disks
		}
	}
	promised := min(disks-1, 1) + min(disks/6, 1)
	span, held, hidden := w.spanOf(f), map[*Server]int{}, false
	if int(span.Parity.P) < promised {
		return fmt.Errorf("it has %s on %d disks", span.Parity, disks)
	}
	for _, b := range span.Blocks {
		server, _ := w.find(b.Block)
		if r := w.removed[b.Block]; r != nil && !r.met {
			server, hidden = r.from, true
		}
		if server == nil {
			return fmt.Errorf("block %v is on no running node", eggs.BlockID(b.Block))
		}
		if held[server]++; nodes == len(w.Servers) && held[server] > int(span.Parity.P) {
			return fmt.Errorf("%s has %d blocks of %s", server, held[server], span.Parity)
		}
	}
	if hidden {
		return nil // a read would meet the damage
	}
	return w.read(w.client, f)
}
