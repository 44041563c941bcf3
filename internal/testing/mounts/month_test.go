package mounts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// A home has the ratios of docs/guide/install.md, at a size at which checkpoints are still above 1 MiB.
const (
	homeQuota     = 8 << 20
	homeHistory   = 2 * homeQuota
	homeRetention = 7 * day
)

const (
	day          = 24 * time.Hour
	roundsPerDay = 3                // of all programs, a few minutes apart
	restoreAfter = 6                // days
	gcInterval   = 15 * time.Second // shorter than on a node, since idle connections cost CPU time too
	// budgetLag is how long an old version may exceed the budget: it stays for ten minutes, a pass follows the last one
	// after ten, and the collector has a round each minute.
	budgetLag = 21 * time.Minute
	// maxSkip is the time that is skipped at once while a job runs: what its mount retains lasts for two hours without a
	// keep-alive. Its client then gets clientTick to send one.
	maxSkip, clientTick = 90 * time.Minute, 5100 * time.Millisecond
	// All spans have 4+2 blocks. Files are multiples of stripeUnit, so no block is padded.
	dataBlocks, parityBlocks = 4, 2
	stripeUnit               = dataBlocks * 4096
)

// The properties of a month, as its failures name them.
const (
	onlyDownloadFails = "only the download is refused"
	disksAreBounded   = "the disks stay within the bound"
	jobsReadInputs    = "a job reads the inputs that it has open"
	textsReturn       = "a text that was deleted six days ago returns"
)

// TestMonth: old versions give way to current work. Three homes with a quota and a budget are busy for a month, and
// each deletes several times its budget in a week. month_homes_test.go has their programs, and
// month_jobs_test.go the jobs that hold deleted inputs open for days.
func TestMonth(t *testing.T) {
	needs.Time(t)
	for s := range seed.Runs(t, 1) {
		if err := runMonth(t, s, &wire.Policies{History: &wire.HistoryPolicy{MaxBytes: homeHistory}}); err != nil {
			t.Errorf("%v\nto repeat: make sim SUITE=month SEED=%d", err, s)
		}
	}
}

// TestMonthNeedsBudget: the month tests something. With the limit stored it locks a user out, and without any limit
// it fills the disks.
func TestMonthNeedsBudget(t *testing.T) {
	needs.Time(t)
	for property, limit := range map[string]*wire.Policies{
		onlyDownloadFails: {Stored: &wire.StoredPolicy{MaxBytes: homeQuota + homeHistory}},
		disksAreBounded:   {},
	} {
		err := runMonth(t, seed.Get(t), limit)
		t.Log(err)
		lockedOut := errors.Is(err, eggs.Quota)
		if err == nil || !strings.Contains(err.Error(), property) || lockedOut != (limit.Stored != nil) {
			t.Errorf("with the limits {%v}: %v; want a violation of %q", limit, err, property)
		}
	}
}

// month is one run. It skips time, and lets only the end of each pause pass on the bubble's clock.
type month struct {
	t         *testing.T
	rng       *rand.Rand
	noise     string // the source of all contents
	net       *memnet.Network
	cluster   *memcluster.World
	admin     *client.Client
	homes     []*home
	begun     time.Time
	day       int
	job       *job // may be nil
	hasBudget bool
	bounded   bool    // the disks are checked
	fullest   float64 // the highest share of the bound that the disks have held

	mu      sync.Mutex
	skipped time.Duration
}

// runMonth returns the first violation of a property. limit is the policy for the homes' old versions.
func runMonth(t *testing.T, s uint64, limit *wire.Policies) (err error) {
	bubble.Run(t, func(t *testing.T) {
		m := &month{
			t: t, rng: rand.New(rand.NewPCG(s, 0)), net: memnet.New(s), begun: time.Now(), bounded: limit.Stored == nil,
			hasBudget: limit.History != nil,
		}
		noise := make([]byte, 2<<20)
		_, _ = rand.NewChaCha8([32]byte{byte(s)}).Read(noise) // it never fails
		m.noise = string(noise)
		m.cluster = memcluster.New(t, memcluster.Config{Network: m.net.Host(clusterHost)})
		m.admin = m.cluster.Client()
		defer m.startMaintenance()()
		defer m.stopJob()
		defer func() {
			if p := recover(); p != nil {
				violation, ok := p.(mismatch)
				if !ok {
					panic(p)
				}
				err = violation.error
			}
		}()
		m.makeHomes(limit)
		for m.day = range seed.Effort(16, 30) { // the fixed seed still has two periods of retention
			m.passDay()
		}
		m.checkWasDemanding()
		t.Logf("seed %d: the disks have held at most %.0f %% of the bound", s, 100*m.fullest)
	})
	return err
}

func (m *month) holds(property string, err error) {
	if err != nil {
		panic(mismatch{fmt.Errorf("on day %d it is not true that %s: %w", m.day+1, property, err)})
	}
}

// age returns the simulated time since the start.
func (m *month) age() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.begun) + m.skipped
}

// startMaintenance runs the ordinary rounds of a collector and a usage reporter.
func (m *month) startMaintenance() (stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	c := m.cluster.Client()
	collector := gc.NewCollector(gc.Config{
		Client: c, Leads: m.cluster.InUse, Interval: gcInterval,
		Clock: func() eggs.Time { return eggs.TimeOf(m.begun.Add(m.age())) },
	})
	reporter := usage.NewReporter(usage.Config{Client: c, Changed: func(s eggs.ShardID) bool {
		return m.cluster.InUse(s) && m.cluster.Shard(s).Unreported() > 0
	}})
	var running sync.WaitGroup
	running.Go(func() { collector.Run(ctx) })
	running.Go(func() { reporter.Run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (m *month) makeHomes(limit *wire.Policies) {
	top := memcluster.Mkdir(m.t, m.admin, eggs.Root, "home")
	require.NoError(m.t, m.admin.SetPolicy(m.t.Context(), top, &wire.Policies{
		Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(homeRetention)},
		Files:    &wire.FilesPolicy{Changeable: true},
		Span:     &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: 32 << 20, D: dataBlocks, P: parityBlocks}}},
	}, 0))
	for i, user := range homeUsers {
		h := &home{
			month: m, homeUser: user, id: memcluster.Mkdir(m.t, m.admin, top, user.name), files: map[string]*storedContent{},
			host: fmt.Sprint("10.0.0.", i+1),
		}
		require.NoError(m.t, m.admin.SetPolicy(m.t.Context(), h.id, &wire.Policies{
			Quota: &wire.QuotaPolicy{MaxBytes: homeQuota}, History: limit.History, Stored: limit.Stored,
		}, 0))
		m.homes = append(m.homes, h)
	}
}

// logIn mounts a home for a day. Skipped time does not advance a mount's timers, so its sessions would not last the
// night. Every third mount has write-behind.
func (h *home) logIn() (logOut func()) {
	h.kernel, logOut = h.mount(h.host, h.rng.IntN(3) == 0)
	return logOut
}

func (m *month) mount(host string, writeBehind bool) (k *kernel, unmount func()) {
	c := m.cluster.ClientWith(client.Options{
		Network: m.net.Host(host), Lease: true, WriteBehind: writeBehind, Clock: m.age,
	})
	k = &kernel{lookups: map[eggs.InodeID]uint64{}, sizes: map[eggs.InodeID]int64{}}
	limits := &spool.Limits{FileMemory: 2 << 20, TotalMemory: 1 << 30, SpillDir: m.t.TempDir(), SpillMax: 1 << 30}
	k.fs = vfs.New(vfs.Config{
		Backend: c, Kernel: k, Processes: k, Root: eggs.Root, Logger: slog.New(slog.DiscardHandler),
		Limits:       limits,
		PollInterval: 1000 * time.Hour, // only a job's files stay open, and it calls Poll
	})
	return k, func() {
		k.fs.Close()
		require.NoError(m.t, c.Close())
	}
}

func (m *month) work() {
	for _, h := range m.homes {
		defer h.logIn()()
	}
	for round := range roundsPerDay {
		for _, h := range m.homes {
			h.work(round)
		}
		m.pause(time.Duration(5+m.rng.IntN(10)) * time.Minute)
	}
	for _, h := range m.homes {
		h.restoreTexts()
	}
}

func (m *month) passDay() {
	m.work()
	for _, h := range m.homes {
		if h.dailySnapshots {
			h.takeSnapshot()
		}
	}
	m.pause(time.Duration(m.day+1)*day - m.age())
}

// pause lets time pass, and measures the disks. The collector gets two rounds: one erases a version, and the next one
// its blocks. A round takes a fraction of a second, and after a snapshot's removal it first waits for cached policies.
func (m *month) pause(d time.Duration) {
	const awake = 2*(gcInterval+time.Second) + client.PolicyKeep
	for ; m.job != nil && d > maxSkip; d -= maxSkip - awake {
		m.skip(maxSkip - awake - clientTick)
		time.Sleep(clientTick)
	}
	m.skip(d - awake)
	time.Sleep(awake)
	if m.bounded {
		m.checkDisks()
	}
}

func (m *month) skip(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skipped += d
	m.cluster.Advance(d)
}

// checkDisks compares the bytes of all blocks with the bound of the manual: the current files, the budget, what has
// ended within budgetLag, and what a snapshot retains, times the parity.
func (m *month) checkDisks() {
	var bound int
	var parts []string
	for _, h := range m.homes {
		current, recent, retained := h.sizes()
		bound += (current + homeHistory + recent + retained) * (dataBlocks + parityBlocks) / dataBlocks
		a, err := m.admin.Stat(m.t.Context(), h.id)
		require.NoError(m.t, err)
		parts = append(parts, fmt.Sprintf(
			"%s has %d current bytes, %d recent ones and %d in snapshots, and counts %d as old",
			h.name, current, recent, retained, a.Retained))
	}
	held := m.cluster.BlockBytes()
	m.fullest = max(m.fullest, float64(held)/float64(bound))
	if held > bound {
		m.holds(disksAreBounded, fmt.Errorf("they hold %d bytes of %d: %s", held, bound, strings.Join(parts, "; ")))
	}
}

// checkWasDemanding fails a month in which a budget had nothing to do, or the snapshots were within it.
func (m *month) checkWasDemanding() {
	for _, h := range m.homes {
		ans, err := m.admin.Query(m.t.Context(), &wire.ShardQuery{
			Shard: uint32(h.id.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(h.id)}}},
		})
		require.NoError(m.t, err)
		complete := m.age() - eggs.Time(ans.GetStat().Attrs[0].ErasedUntil).Std().Sub(m.begun)
		if complete >= restoreAfter*day {
			m.t.Errorf("the budget of %s has erased nothing that is newer than the restored texts", h.name)
		}
		if _, _, retained := h.sizes(); h.dailySnapshots && retained <= homeHistory {
			m.t.Errorf("the snapshots of %s retain only %d bytes", h.name, retained)
		}
	}
}

// takeSnapshot keeps the daily snapshots of a week.
func (h *home) takeSnapshot() {
	s, err := h.admin.MakeSnapshot(h.t.Context(), h.id, fmt.Sprint("day", h.day), client.SnapshotOptions{})
	require.NoError(h.t, err)
	for _, c := range h.files {
		c.inSnapshots = h.day + 1
	}
	h.snapshots = append(h.snapshots, s)
	if len(h.snapshots) > keptSnapshots {
		require.NoError(h.t, h.admin.RemoveSnapshot(h.t.Context(), h.snapshots[0]))
		h.snapshots = h.snapshots[1:]
		h.droppedSnapshots++
	}
}

// restoreTexts restores and compares the texts that were deleted restoreAfter days ago, and deletes them again.
func (h *home) restoreTexts() {
	for len(h.texts) > 0 && h.day-h.texts[0].day >= restoreAfter {
		text := h.texts[0]
		h.texts = slices.Delete(h.texts, 0, 1)
		h.holds(textsReturn, h.restore(text))
		h.record(text.path, h.newContent(len(text.data)))
		h.remove(text.path)
	}
}

func (h *home) restore(text deletedText) error {
	ctx, p := h.t.Context(), h.path(text.path)
	if err := h.admin.Restore(ctx, p, client.Restore{}); err != nil {
		return err
	}
	a, err := h.admin.Walk(ctx, p)
	if err != nil {
		return err
	}
	r, err := h.admin.Open(ctx, a.ID)
	if err != nil {
		return err
	}
	defer r.Close()
	got, err := io.ReadAll(io.NewSectionReader(r, 0, a.Size))
	if err == nil && string(got) != text.data {
		err = errors.New(p + " has another content")
	}
	return err
}
