package whole

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/problems"
	"eggsfs/internal/node"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/watchdog"
)

// shortYearsEnv is set for the runs of the fixed seeds.
const shortYearsEnv = "EGGS_YEARS_SHORT"

const (
	day   = 24 * time.Hour
	week  = 7 * day
	month = 30 * day
	year  = 365 * day

	// reactionTime is how long the nodes run after an event before time is skipped. A disk counts as silent after 10 s.
	reactionTime = 15 * time.Second
)

// shortYearsSeeds are the seeds of `make check`, which end after shortIncidents. TestShortYearsSeeds says what they have.
var shortYearsSeeds = []uint64{15, 4, 2, 1, 18, 63}

// The incidents of a run. Each takes about 6 s of processor time.
const fullIncidents, shortIncidents = 4, 2

// site is the hardware of a run. The first three nodes hold the metadata, and so does the fourth of four.
type site struct{ nodes, metadataNodes, disksEach int }

// siteOf returns the site of a seed. Only every fifth is large, since that takes most processor time.
func siteOf(seed uint64) site {
	return []site{{12, 3, 1}, {3, 3, 4}, {4, 4, 3}, {3, 3, 2}, {4, 4, 3}}[seed%5]
}

// years is one run of TestYears. Of the model it uses the cluster, the disks and the log.
type years struct {
	*model
	site
	defects []*defect // that last at present

	home    eggs.InodeID // keeps deleted files for a month; the root keeps them for a day
	pool    []byte       // random bytes, of which each file has a part
	sets    []*fileSet   // written and not expired
	written int          // sets so far
	scratch *fileSet     // fills the disks further; may be nil
	tight   bool         // writes may be refused
}

// TestYears: a cluster that is 75 % full can be left alone for five years. years_faults_test.go has what happens to it,
// and years_properties_test.go what must hold.
func TestYears(t *testing.T) {
	needs.Time(t)
	if isRun() {
		runtime.GOMAXPROCS(1) // runs are parallel, and idle threads would spin
		synctest.Test(t, func(t *testing.T) { runYears(t, seed.Get(t)) })
		return
	}
	needOwnMounts(t)
	var env []string
	if !seed.Chosen() {
		env = []string{shortYearsEnv + "=1"}
	}
	for seed := range seed.Runs(t, 0, shortYearsSeeds...) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			startProcess(t, "TestYears", seed, ownMounts(), env...)
		})
	}
}

// TestShortYearsSeeds: `make check` has every size of cluster and every kind of incident.
func TestShortYearsSeeds(t *testing.T) {
	sites, kinds := map[site]bool{}, map[string]bool{}
	for _, seed := range shortYearsSeeds {
		sites[siteOf(seed)] = true
		for _, in := range incidentsOf(seed)[:shortIncidents] {
			kinds[in.name] = true
		}
	}
	if len(sites) != 4 || !slices.ContainsFunc(shortYearsSeeds, runsFull) || len(kinds) != len(incidents) {
		t.Errorf("the seeds have only the sites %v and the incidents %v", sites, kinds)
	}
}

// runYears does one run, in a process of its own. It exits within the bubble, like runOne.
func runYears(t *testing.T, seed uint64) {
	y := &years{model: newModel(t, seed), site: siteOf(seed)}
	defer func() {
		if t.Failed() {
			y.describeFailure()
			os.Exit(1)
		}
	}()
	y.install()
	y.fillDisks()
	all := incidentsOf(seed)[:fullIncidents]
	interval := 5 * year / time.Duration(len(all))
	if os.Getenv(shortYearsEnv) != "" {
		all = all[:shortIncidents]
	}
	var names []string
	for i, in := range all {
		y.event("---- %s", in.name)
		names = append(names, in.name)
		y.work()
		// Skipped time rebalances nothing, so some disks may still be full, and new spans crowded on the other nodes.
		y.awaitHealthy()
		y.checkRedundancy()
		if runsFull(seed) {
			y.fillScratch(fullPercent)
		}
		in.begin(y)
		y.endure()
		y.checkStatusIsTrue()
		y.purgeScratch()
		y.skip(day)
		y.checkRecovered()
		if i == 0 && y.job != nil {
			y.job.loseNetwork()
		}
		y.endJob()
		y.skip(time.Duration(i+1)*interval - y.age())
	}
	y.checkLeaks()
	switch { // where they take least processor time
	case y.disksEach == 4 && seed%2 == 1, y.disksEach == 3 && os.Getenv(shortYearsEnv) == "":
		y.checkGrowth()
	case y.nodes == leastNodes:
		y.checkRestore()
	}
	fmt.Printf("%d nodes, %d days, in %.0f s of CPU time: %s\n", y.nodes, y.age()/day,
		watchdog.CPUTime().Seconds(), strings.Join(names, ","))
	os.Exit(0)
}

func (y *years) install() {
	y.diskSize = yearsDiskBytes * 12 / (y.nodes * y.disksEach)
	y.blockTLS = "off"        // saves a fifth of the processor time
	y.blockFiles = y.oneIn(4) // as large blocks have
	y.event("%+v, block files: %t", y.site, y.blockFiles)
	for i := range y.nodes {
		s, err := y.add()
		y.must(err)
		s.disks = 0
		if y.diskSize == yearsDiskBytes {
			s.backups = config.BackupsOff // the default share of such small disks holds no two backups
		}
		if i >= y.metadataNodes {
			s.roles = node.RoleBlock
		}
		for range y.disksEach {
			y.newDisk(s, eggs.ClassAny)
		}
	}
	y.Servers[0].backups = filepath.Join(y.dir, "backups")
	y.must(os.Mkdir(y.Servers[0].backups, 0o700))
	y.must(y.Begin())
	y.connect()
}

// event writes a line with the date to the run's log.
func (y *years) event(format string, a ...any) {
	y.note("day %.2f: %s", y.age().Hours()/24, fmt.Sprintf(format, a...))
}

// setClock makes a node's clock wrong by an offset, or right.
func (y *years) setClock(s *Server, offset time.Duration) {
	s.clockError = offset
	synctest.Wait()
	y.must(s.Shift(y.skipped + offset))
}

// endure lets time pass, with users at work, until the hardware is whole.
func (y *years) endure() {
	for step := 2 * time.Hour; len(y.defects) > 0; step = year { // the first step passes retire-after
		time.Sleep(reactionTime)
		y.work()
		y.notify()
		next := slices.MinFunc(y.defects, func(a, b *defect) int { return cmp.Compare(a.until, b.until) })
		if left := next.until - y.age(); left > step {
			y.skip(step)
			continue
		}
		y.skip(next.until - y.age())
		y.work()
		y.checkNoLoss(y.recentSets())
		y.notify()
		if y.oneIn(2) && !y.hasUnavailableFiles() {
			y.purgeScratch()
		}
		y.event("ends: %s", next.what)
		y.defects = slices.DeleteFunc(y.defects, func(d *defect) bool { return d == next })
		next.end()
	}
	time.Sleep(gcInterval)
}

// describeFailure prints the defects, the disks and the status.
func (y *years) describeFailure() {
	fmt.Printf("day %.2f, %+v\n", y.age().Hours()/24, y.site)
	for _, d := range y.defects {
		fmt.Println("defect:", d.what)
	}
	fmt.Println("per cent used:", y.fills())
	if y.client == nil {
		return
	}
	st, err := problems.Status(y.ctx, y.client)
	if err != nil {
		fmt.Println("no status:", err)
		return
	}
	fmt.Println(st.Health, st.Safety)
	for _, p := range st.Problems {
		fmt.Println("problem:", p)
	}
	for _, n := range st.Notes {
		fmt.Println("note:", n)
	}
	for _, f := range st.NewestFacts().Disks {
		fmt.Printf("disk %s: %v\n", eggs.DiskID(f.Id), f)
	}
}
