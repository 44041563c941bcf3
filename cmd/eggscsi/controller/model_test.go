package controller

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const (
	modelRounds   = 20
	modelCapacity = 1 << 20
	maxVolumes    = 4
)

// TestModel plays Kubernetes for two controllers. Each round does some actions at once, repeats each call until it has
// a final result, and meanwhile disturbs a controller. All volumes and snapshots are then compared with a model.
func TestModel(t *testing.T) {
	more := []uint64{2, 3, 4, 5, 18, 19} // the last two reach errors that no other test does
	for run := range seed.Runs(t, 1, seed.Sample(t, nil, more)...) {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, f *fixture) { runModel(f, run) })
		})
	}
}

// contents are the files of a tree, by path. A map is never changed in place.
type contents map[string]string

func (c contents) size() (bytes int64) {
	for _, text := range c {
		bytes += int64(len(text))
	}
	return bytes
}

func (c contents) String() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		all = append(all, fmt.Sprintf("%s=%.12q(%d)", name, c[name], len(c[name])))
	}
	return strings.Join(all, " ")
}

type modelVolume struct {
	files    contents
	capacity int64
	pod      *client.Client
}

type model struct {
	*fixture
	rng         *rand.Rand // for the test's own goroutine
	controllers [2]atomic.Pointer[controllerPod]
	hosts       int
	names       int

	volumes   map[string]*modelVolume
	snapshots map[string]contents // by id

	// Of the present round. An action is planned, then runs beside the others, and returns its change of the model.
	actions  []func(*rand.Rand) (commit func())
	changed  map[string]bool     // volumes and snapshots that an action changes
	deleting map[string]bool     // those that an action tries to delete
	read     map[string]bool     // those that an action copies
	written  map[string]contents // what volumes will have
}

func runModel(f *fixture, run uint64) {
	m := &model{
		fixture: f, rng: rand.New(rand.NewPCG(run, 1)),
		volumes: map[string]*modelVolume{}, snapshots: map[string]contents{},
	}
	f.world.SlowCommits(time.Millisecond)
	for i := range m.controllers {
		m.startController(i)
	}
	for range modelRounds {
		m.round()
		m.check()
	}
	f.network.Heal()
	for i := range m.controllers {
		m.controllers[i].Load().cut.Store(false)
	}
	time.Sleep(2 * time.Minute) // for whatever an old controller still wants to do
	m.check()
	for _, id := range slices.Sorted(maps.Keys(m.snapshots)) {
		require.NoError(m.t, m.repeat(m.rng, "delete "+id, deleteSnapshotCall(id)))
	}
	for _, id := range slices.Sorted(maps.Keys(m.volumes)) {
		require.NoError(m.t, m.repeat(m.rng, "delete "+id, deleteVolumeCall(id)))
	}
	for i := range m.controllers {
		m.controllers[i].Load().end()
	}
	f.world.Calm()
	f.world.SlowCommits(0)
	f.checkNothingLeft()
}

// controllerPod is a controller on a host of its own. It is the transport of its requests to the API server.
type controllerPod struct {
	*Controller
	host string
	api  http.RoundTripper
	cut  atomic.Bool  // from the cluster and the API server
	lose atomic.Int64 // so many responses of the API server
}

// controllerOn returns a controller without background work.
func (f *fixture) controllerOn(host string) *controllerPod {
	p := &controllerPod{host: host, api: f.api}
	p.Controller = f.newController(p)
	require.NoError(f.t, p.open(f.t.Context(), f.world.ClientWith(client.Options{
		Network: f.network.Host(host), Timeout: 2 * time.Minute,
	})))
	f.t.Cleanup(p.end)
	return p
}

func (p *controllerPod) end() {
	p.Close()
	p.client.Close()
}

func (p *controllerPod) RoundTrip(r *http.Request) (*http.Response, error) {
	for time.Sleep(2 * time.Millisecond); p.cut.Load() && r.Context().Err() == nil; {
		time.Sleep(time.Second)
	}
	response, err := p.api.RoundTrip(r)
	if r.Method != http.MethodGet && p.lose.Add(-1) >= 0 {
		return nil, errors.New("the response was lost")
	}
	return response, err
}

func (f *fixture) partition(p *controllerPod, cut bool) {
	p.cut.Store(cut)
	f.network.Set(p.host, clusterHost, memnet.Path{Cut: cut})
	f.network.Set(clusterHost, p.host, memnet.Path{Cut: cut})
}

func (m *model) startController(i int) {
	m.hosts++
	p := m.controllerOn(fmt.Sprint("10.0.0.", m.hosts))
	p.spawn(p.resumeAll)
	p.spawn(p.renewPeriodically)
	m.controllers[i].Store(p)
}

// disturb injects a fault. A partition lasts into later rounds, until the same controller is chosen again.
func (m *model) disturb() {
	time.Sleep(time.Duration(m.rng.Int64N(int64(120 * time.Millisecond))))
	i := m.rng.IntN(2)
	p, other := m.controllers[i].Load(), m.controllers[1-i].Load()
	switch fault := m.rng.IntN(8); {
	case p.cut.Load():
		m.t.Log(p.host, "is reachable again")
		m.partition(p, false)
	case fault <= 2 && !other.cut.Load():
		m.t.Log(p.host, "is cut off")
		m.partition(p, true)
	case fault == 3:
		m.t.Log(p.host, "is killed")
		m.partition(p, true)
		m.network.Down(p.host)
		m.startController(i)
		p.end()
	case fault == 4:
		m.t.Log(p.host, "is restarted")
		p.end()
		m.startController(i)
	case fault == 5:
		m.t.Log(p.host, "loses its connections, and responses of the API server")
		m.network.Down(p.host)
		p.lose.Store(2)
	default:
		m.t.Log("the cluster loses responses")
		m.world.Lose(wire.MethodShard, 3)
		m.world.Lose(wire.MethodCdc, 2)
	}
}

type call func(context.Context, *Controller) error

// repeat calls any controller until the result is final, as the sidecars do. Some calls have a short deadline.
func (m *model) repeat(rng *rand.Rand, what string, call call) (err error) {
	pause := 10 * time.Millisecond
	for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); pause = min(2*pause, 8*time.Second) {
		limit := []time.Duration{20 * time.Millisecond, time.Second, 10 * time.Second}[rng.IntN(3)]
		ctx, cancel := context.WithTimeout(m.t.Context(), limit)
		p := m.controllers[rng.IntN(2)].Load()
		err = call(ctx, p.Controller)
		cancel()
		if m.t.Logf("%s %s on %s: %v", time.Now().Format("04:05.000"), what, p.host, err); !isTemporary(err) {
			break
		}
		time.Sleep(pause)
	}
	return err
}

// expect reports whether a call has succeeded. It may fail with a code only if that is allowed.
func (m *model) expect(err error, allowed map[codes.Code]bool) bool {
	if err != nil && !allowed[status.Code(err)] {
		m.t.Errorf("unexpected: %v", err)
	}
	return err == nil
}

func (m *model) round() {
	m.t.Log("----")
	m.actions, m.written = nil, map[string]contents{}
	m.changed, m.deleting, m.read = map[string]bool{}, map[string]bool{}, map[string]bool{}
	for want := 1 + m.rng.IntN(4); len(m.actions) < want; {
		plans := []func(){
			m.planCreate, m.planCreate, m.planWrite, m.planExpand, m.planSnapshot, m.planDeleteSnapshot, m.planDelete,
		}
		plans[m.rng.IntN(len(plans))]()
	}
	var running sync.WaitGroup
	commits := make([]func(), len(m.actions))
	for i, action := range m.actions {
		rng := rand.New(rand.NewPCG(m.rng.Uint64(), 2))
		running.Go(func() {
			time.Sleep(time.Duration(rng.Int64N(int64(30 * time.Millisecond))))
			commits[i] = action(rng)
		})
	}
	m.disturb()
	running.Wait()
	for _, commit := range commits {
		if commit != nil {
			commit()
		}
	}
	if m.t.Failed() {
		m.t.FailNow()
	}
}

// choose returns a key, or "" if there is none.
func choose[V any](m *model, from map[string]V) string {
	if len(from) == 0 {
		return ""
	}
	return slices.Sorted(maps.Keys(from))[m.rng.IntN(len(from))]
}

// plan adds an action that changes something, unless another already does.
func (m *model) plan(id string, action func(*rand.Rand) func()) bool {
	if id == "" || m.changed[id] {
		return false
	}
	m.changed[id], m.actions = true, append(m.actions, action)
	return true
}

func (m *model) newName(prefix string) string {
	m.names++
	return fmt.Sprint(prefix, m.names)
}

// planCreate plans an empty volume, a clone or a restore. A copy may get just the capacity that it needs, or less.
func (m *model) planCreate() {
	if len(m.volumes) >= maxVolumes {
		return
	}
	id, source := m.newName("v"), []string{"", choose(m, m.volumes), choose(m, m.snapshots)}[m.rng.IntN(3)]
	want, capacity := m.snapshots[source], int64(modelCapacity)
	if v := m.volumes[source]; v != nil {
		want = v.files
	}
	if m.read[source] = true; source != "" && m.rng.IntN(2) == 0 {
		capacity = want.size() - m.rng.Int64N(4)/3
	}
	create := func(ctx context.Context, c *Controller) error {
		_, err := c.CreateVolume(ctx, claim(id, capacity, source))
		return err
	}
	m.plan(id, func(rng *rand.Rand) func() {
		err := m.repeat(rng, fmt.Sprintf("create %s from %q", id, source), create)
		if !m.expect(err, map[codes.Code]bool{
			codes.NotFound: m.deleting[source], codes.OutOfRange: max(want.size(), m.written[source].size()) > capacity,
		}) {
			return nil
		}
		v := &modelVolume{capacity: modelCapacity, pod: m.pod(id, client.Options{})}
		if v.files = m.copied(eggsfs.New(v.pod), id, want, source); v.files.size() > capacity {
			m.t.Errorf("%s has %d bytes, and a capacity of %d", id, v.files.size(), capacity)
		}
		m.expect(m.repeat(rng, "expand "+id, expandCall(id, modelCapacity)), nil)
		m.populate(id, v)
		m.expect(m.repeat(rng, "create "+id+" again", create), nil)
		return func() { m.volumes[id] = v }
	})
}

// copied reads a copy, which has the source's contents from before or after the round's write.
func (m *model) copied(tree fs.FS, id string, before contents, source string) contents {
	got := m.readTree(tree)
	if after, ok := m.written[source]; !maps.Equal(got, before) && (!ok || !maps.Equal(got, after)) {
		m.t.Errorf("%s has %v, and its source %q had %v", id, got, source, before)
	}
	return got
}

// populate writes what sets a volume apart from its source: a file with blocks, and in an empty volume a hard link.
func (m *model) populate(id string, v *modelVolume) {
	files, text := eggsfs.New(v.pod), strings.Repeat(id+" ", 7000)
	if len(v.files) == 0 {
		m.expect(errors.Join(files.Mkdir("d", 0o755), files.WriteFile("d/linked", []byte(text), 0o644),
			files.Link("d/linked", "link")), nil)
		v.files["d/linked"], v.files["link"] = text, text
	}
	m.expect(files.WriteFile("own", []byte(text), 0o644), nil)
	v.files["own"] = text
}

func (m *model) planWrite() {
	id := choose(m, m.volumes)
	if id == "" {
		return
	}
	v, name := m.volumes[id], []string{"x", "d/x", "d/y"}[m.rng.IntN(3)]
	after := maps.Clone(v.files)
	after[name] = strings.Repeat(m.newName(" "), []int{1, 10_000}[m.rng.IntN(2)])
	if v.files[name] != "" && m.rng.IntN(2) == 0 {
		delete(after, name)
	}
	if m.plan(id, func(*rand.Rand) func() {
		if after[name] == "" {
			m.expect(eggsfs.New(v.pod).Remove(name), nil)
		} else {
			m.expect(eggsfs.New(v.pod).WriteFile(name, []byte(after[name]), 0o644), nil)
		}
		return func() { v.files = after }
	}) {
		m.written[id] = after
	}
}

func expandCall(id string, bytes int64) call {
	return func(ctx context.Context, c *Controller) error {
		_, err := c.ControllerExpandVolume(ctx, &csi.ControllerExpandVolumeRequest{
			VolumeId: id, CapacityRange: &csi.CapacityRange{RequiredBytes: bytes},
		})
		return err
	}
}

func (m *model) planExpand() {
	id, bytes := choose(m, m.volumes), m.rng.Int64N(10*modelCapacity)+1
	m.plan(id, func(rng *rand.Rand) func() {
		m.expect(m.repeat(rng, "expand "+id, expandCall(id, bytes)), nil)
		return func() { m.volumes[id].capacity = max(m.volumes[id].capacity, bytes) }
	})
}

func (m *model) planSnapshot() {
	source, name := choose(m, m.volumes), m.newName("s")
	if source == "" {
		return
	}
	id, before := snapshotID(source, snapshotPrefix+name), m.volumes[source].files
	m.read[source] = true
	m.plan(id, func(rng *rand.Rand) func() {
		err := m.repeat(rng, "create "+id, func(ctx context.Context, c *Controller) error {
			_, err := c.CreateSnapshot(ctx, &csi.CreateSnapshotRequest{SourceVolumeId: source, Name: name})
			return err
		})
		if !m.expect(err, map[codes.Code]bool{codes.NotFound: m.deleting[source]}) {
			return nil
		}
		return func() { m.snapshots[id] = m.copied(m.snapshotTree(id), id, before, source) }
	})
}

func deleteSnapshotCall(id string) call {
	return func(ctx context.Context, c *Controller) error {
		_, err := c.DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{SnapshotId: id})
		return err
	}
}

func (m *model) planDeleteSnapshot() {
	id := choose(m, m.snapshots)
	if m.plan(id, func(rng *rand.Rand) func() {
		err := m.repeat(rng, "delete "+id, deleteSnapshotCall(id))
		if !m.expect(err, map[codes.Code]bool{codes.FailedPrecondition: m.read[id]}) {
			return nil
		}
		return func() { delete(m.snapshots, id) }
	}) {
		m.deleting[id] = true
	}
}

func deleteVolumeCall(id string) call {
	return func(ctx context.Context, c *Controller) error {
		_, err := c.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: id})
		return err
	}
}

func (m *model) planDelete() {
	id, hasSnapshots := choose(m, m.volumes), false
	for s := range m.snapshots {
		hasSnapshots = hasSnapshots || strings.HasPrefix(s, id+"/")
	}
	if m.plan(id, func(rng *rand.Rand) func() {
		err := m.repeat(rng, "delete "+id, deleteVolumeCall(id))
		if !m.expect(err, map[codes.Code]bool{codes.FailedPrecondition: hasSnapshots || m.read[id]}) {
			return nil
		}
		m.expect(m.repeat(rng, "delete "+id+" again", deleteVolumeCall(id)), nil)
		return func() { m.volumes[id].pod.Close(); delete(m.volumes, id) }
	}) {
		m.deleting[id] = true
	}
}

func (m *model) readTree(tree fs.FS) contents {
	all := contents{}
	m.expect(fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		all[name] = string(text)
		return err
	}), nil)
	return all
}

func (m *model) snapshotTree(id string) fs.FS {
	volume, name, _ := strings.Cut(id, "/")
	tree, err := m.files.AtSnapshot(volume, name)
	require.NoError(m.t, err)
	return tree
}

func (m *model) check() {
	m.checkOnly(len(m.snapshots), slices.Sorted(maps.Keys(m.volumes))...)
	for id, v := range m.volumes {
		root, err := v.pod.Stat(m.t.Context(), v.pod.Root())
		require.NoError(m.t, err)
		got, quota := m.readTree(eggsfs.New(v.pod)), root.Policies.GetQuota().GetMaxBytes()
		if !maps.Equal(got, v.files) || quota != uint64(v.capacity) {
			m.t.Fatalf("%s has %v and the quota %d, and should have %v and %d", id, got, quota, v.files, v.capacity)
		}
	}
	for id, want := range m.snapshots {
		if got := m.readTree(m.snapshotTree(id)); !maps.Equal(got, want) {
			m.t.Fatalf("%s has %v, and should have %v", id, got, want)
		}
	}
}
