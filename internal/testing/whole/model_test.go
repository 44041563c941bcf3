package whole

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/testing/seed"
)

// modelOpsEnv names operations, separated by commas, that replace the seed's choice.
const modelOpsEnv = "EGGS_MODEL_OPS"

// modelSeeds are the seeds of `make check`. Each of fastLinkSeeds has copies, rewrites and a restore, which the cost of
// a limited link would displace. linkSeed has full and slow links, only hardDiskSeed has hard disks, and hangSeed has
// a disk that hangs. Only recoverySeed has the operations of model_ops_recovery_test.go. adminSeed has those that
// would displace the subjects of focusedSeeds. Only absenceSeed has an absent disk, node and mount. Only the last three
// of modelSeeds have budgets.
var (
	fastLinkSeeds = []uint64{51, 154, 93, 138}
	flashSeeds    = append(fastLinkSeeds, linkSeed)
	otherSeeds    = append(flashSeeds, hardDiskSeed, hangSeed)
	focusedSeeds  = append(otherSeeds, recoverySeed)
	presentSeeds  = append(focusedSeeds, adminSeed)

	unbudgetedSeeds = append(presentSeeds, absenceSeed)
	modelSeeds      = append(unbudgetedSeeds, budgetSeed, erasedVersionSeed, erasedBaseSeed)
)

const linkSeed, hardDiskSeed, hangSeed, recoverySeed, adminSeed, absenceSeed = 19, 110, 16, 202, 251, 17

const budgetSeed = 172271

// erasedVersionSeed restores a backup that has an old version which a budget has erased since.
const erasedVersionSeed = 394865

// erasedBaseSeed has gc --now erase the version on which a mount's unpublished writes build.
const erasedBaseSeed = 445163

const (
	modelSteps = 30 // of one run
	leastFiles = 4  // with fewer, the next step writes one
	maxCost    = 8  // of all steps of one run
)

// actor is who does an operation.
type actor int

const (
	user     actor = iota // it may also run during a fault
	operator              // and faults
)

// operation is something that can happen to a cluster. It does so through the product's own entry points, fails the run
// if the result differs from what the model predicts, and updates the model. It does nothing if it does not apply.
type operation struct {
	name   string
	by     actor
	weight int      // relative to the others of a run; default 1
	cost   int      // about the seconds of processor time that it takes
	notIn  []uint64 // seeds that never enable it
	do     func(*model)
}

// feature is what one file of operations adds to the test.
type feature struct {
	operations []operation
	// check tests the feature's own properties after each step, whichever operations the seed has enabled.
	check func(*model)
	// last runs after the last step, if the seed has enabled one of the operations.
	last func(*model)
	// release undoes what would keep the files from being destroyed at the end.
	release func(*model)
}

var features []feature

// model is one run: a cluster, and what must be true of it.
type model struct {
	*Cluster
	tree
	t       *testing.T
	ctx     context.Context
	rng     *rand.Rand
	client  *client.Client
	host    string // of the client
	enabled []operation
	done    map[string]bool // the operations that have been a step
	trace   *os.File
	began   time.Time
	real    float64       // when it began, in real time
	skipped time.Duration // how far the true time is ahead of the bubble's

	firstCluster uint64 // its id before any restore
	tinyCaches   bool   // operators' jobs and the mounts of the next shared write have the smallest bounds

	disks     []*testDisk
	diskSize  int      // in bytes; 0: diskBytes
	noWrites  bool     // too many disks may be full or read-only for a write
	disturbed bool     // a fault or a change of the cluster is in progress
	touched   []string // the paths that the present step is about, if it is not about the whole cluster
	seen      map[versionID]observed
	backup    *savedBackup // the newest
	replica   *replicaSite // nil before the first round of a mirror
	job       *job         // nil while none runs

	// hasThinVersions forbids skipping time, since the model does not predict which of its versions are thinned.
	hasThinVersions bool
}

// TestModel runs random operations of all features on a cluster, one after the other, and checks the properties in
// model_properties_test.go after each. A seed enables only some operations, so that rare pairs of them meet often.
func TestModel(t *testing.T) {
	if isRun() {
		synctest.Test(t, func(t *testing.T) { runModel(t, seed.Get(t)) })
		return
	}
	needOwnMounts(t)
	for seed := range seed.Runs(t, 0, seed.Sample(t, modelSeeds[:1], modelSeeds)...) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			startProcess(t, "TestModel", seed, ownMounts())
		})
	}
}

// TestModelSeedsEnableEveryOperation: an operation that no fixed seed enables never runs in `make check`.
func TestModelSeedsEnableEveryOperation(t *testing.T) {
	t.Setenv(modelOpsEnv, "")
	enabled := map[string]bool{}
	for _, seed := range modelSeeds {
		for _, op := range enabledBy(seed) {
			enabled[op.name] = true
		}
	}
	for _, f := range features {
		for _, op := range f.operations {
			if !enabled[op.name] {
				t.Errorf("no seed of modelSeeds enables %s", op.name)
			}
		}
	}
}

// newModel prepares a run without nodes, in a process that startProcess has started.
func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, ctx: t.Context(), rng: rand.New(rand.NewPCG(seed, 7)), began: time.Now(), real: wallClock()}
	var err error
	m.trace, err = os.Create(filepath.Join(os.Getenv(outEnv), "run.log"))
	m.must(err)
	m.Cluster, err = NewCluster(0, seed, os.Getenv(dataEnv), os.Getenv(outEnv), m.note)
	m.must(err)
	return m
}

// runModel does one run, in a process of its own. It exits within the bubble, like runOne.
func runModel(t *testing.T, seed uint64) {
	defer func() {
		if t.Failed() {
			os.Exit(1)
		}
	}()
	m := newModel(t, seed)
	m.enabled, m.done = enabledBy(seed), map[string]bool{}
	m.tinyCaches = seed%2 == 1
	var names []string
	for _, op := range m.enabled {
		names = append(names, op.name)
	}
	m.note("operations: %s", strings.Join(names, ","))
	m.startCluster()
	m.step(operation{name: "set up", do: (*model).setUpTree})
	for cost, i := 0, 0; i < modelSteps; i++ {
		op := m.draw(func(op operation) bool { return cost+op.cost <= maxCost })
		if len(m.all(isCurrent)) < leastFiles {
			op = operation{name: "write", do: (*model).write}
		}
		m.step(op)
		cost += op.cost
	}
	for _, f := range features {
		if f.last != nil && slices.ContainsFunc(f.operations, func(op operation) bool { return m.enables(op.name) }) {
			m.step(operation{name: "last", by: operator, do: f.last})
		}
	}
	m.checkNothingLeaks()
	fmt.Printf("%s of fake time in %.1f s: %s\n", time.Since(m.began).Round(time.Second), wallClock()-m.real,
		strings.Join(names, ","))
	os.Exit(0)
}

// enabledBy returns the operations of a seed: writes, two in three of the other operations of users, and one in three
// of the rest. Whether one is enabled does not depend on which others exist.
func enabledBy(seed uint64) (enabled []operation) {
	only := os.Getenv(modelOpsEnv)
	for _, f := range features {
		for _, op := range f.operations {
			name := fnv.New64a()
			name.Write([]byte(op.name))
			third := rand.New(rand.NewPCG(seed, name.Sum64())).IntN(3)
			chosen := third == 0 || third == 1 && op.by == user
			chosen = chosen && !slices.Contains(op.notIn, seed)
			if only != "" {
				chosen = slices.Contains(strings.Split(only, ","), op.name)
			}
			if chosen || op.name == "write" {
				enabled = append(enabled, op)
			}
		}
	}
	slices.SortFunc(enabled, func(a, b operation) int { return cmp.Compare(a.name, b.name) })
	return enabled
}

func (m *model) enables(name string) bool {
	return slices.ContainsFunc(m.enabled, func(op operation) bool { return op.name == name })
}

// draw returns one of the enabled operations that are allowed.
func (m *model) draw(allowed func(operation) bool) operation {
	var lots []operation
	for _, op := range m.enabled {
		if allowed(op) {
			lots = append(lots, slices.Repeat([]operation{op}, max(op.weight, 1))...)
		}
	}
	return pick(m, lots)
}

func pick[T any](m *model, from []T) T { return from[m.rng.IntN(len(from))] }

// step does an operation, and checks the properties.
func (m *model) step(op operation) {
	m.note("---- %s", op.name)
	m.touched = nil
	if m.tinyCaches && op.by == operator {
		defer capacity.Minimize()()
	}
	op.do(m)
	m.done[op.name] = true
	if op.by != user {
		m.settle()
	}
	m.checkFiles(op.by != user)
	for _, f := range features {
		if f.check != nil {
			f.check(m)
		}
	}
}

// meanwhile does some operations of users during a fault or a change of the cluster.
func (m *model) meanwhile() {
	m.disturbed = true
	defer func() { m.disturbed = false }()
	if !m.noWrites {
		m.job.work()
	}
	for range 1 + m.rng.IntN(3) {
		op := m.draw(func(op operation) bool { return op.by == user })
		m.note("meanwhile: %s", op.name)
		op.do(m)
	}
	m.touched = nil
}

// note writes a line to the run's log.
func (m *model) note(format string, a ...any) {
	fmt.Fprintf(m.trace, "%9.3fs %7.2fs  %s\n", time.Since(m.began).Seconds(), wallClock()-m.real,
		fmt.Sprintf(format, a...))
}

// failf ends the run.
func (m *model) failf(format string, a ...any) {
	m.t.Helper()
	m.note("FAILED "+format, a...)
	m.t.Fatalf(format, a...)
}

func (m *model) must(err error) {
	m.t.Helper()
	if err != nil {
		m.failf("%v", err)
	}
}

// await calls try until it succeeds, for at most repairLimit.
func (m *model) await(what string, try func() error) {
	m.t.Helper()
	for end, pause := time.Now().Add(repairLimit), 250*time.Millisecond; ; pause = min(2*pause, 4*time.Second) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			m.failf("after %s it is not true that %s: %v", repairLimit, what, err)
		}
		time.Sleep(pause)
	}
}

func (m *model) holds(property string, err error) {
	m.t.Helper()
	if err != nil {
		m.failf("it is not true that %s: %v", property, err)
	}
}
