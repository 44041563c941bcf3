package users

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/jepsen/scenario"
)

// storiesAtOnce bounds the seeds in progress. They mostly sleep, and this many keep two processors busy.
const storiesAtOnce = 16

var bugSeeds = []uint64{15, 19, 28, 71, 86, 447}

// TestAccidents checks that a user who follows docs/guide/using.md undoes an accident in her busy home with at most
// two commands, and harms nothing else. It knows the page and the form of offered commands, but no rule of undelete.
//
// These seeds show earlier bugs:
//
//	12   after a rerun, the previous version was the first part of the new run
//	15   undelete -r restored an old journal beside a database that nobody had deleted
//	19   with hidden actors, a removed repository came back with the lock of its last commit; so did 71
//	28   after rm *.csv and a save in vim, undelete -r restored vim's temporary files and no table
//	86   with hidden actors, the files that rsync had overwritten were not offered
//	447  a tree that was removed right after a commit came back with that commit's journal
func TestAccidents(t *testing.T) {
	needs.Root(t)
	needs.Programs(t, "setpriv", "vim", "sqlite3", "git", "rsync", "gcc", "make")
	machines := startMachines(t)
	slots := make(chan struct{}, storiesAtOnce)
	// Seed 15 is among the first ones, and 33 has the accident whose turn that takes.
	later := append([]uint64{33}, bugSeeds[1:]...)
	var stories sync.WaitGroup // t.Parallel would run only one seed for each processor
	for n := range seed.Runs(t, len(accidents), later...) {
		slots <- struct{}{}
		stories.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed=", n), func(t *testing.T) { newStory(t, n, accidentOf(n), "", machines).play() })
		})
	}
	stories.Wait()
}

// machine is a mount. The file user.key in its top folder is the user's copy of its key.
type machine struct {
	scenario.Login
	name string
}

// startMachines returns two pairs of mounts. Each pair shares a client key, and has one mount with write-behind.
func startMachines(t *testing.T, nodeFlags ...string) (machines []machine) {
	c := scenario.StartInMemory(t, 1, append(nodeFlags, "--reserve", "1MiB")...)
	scenario.Sh(t, "chmod 755 %s/../..", filepath.Dir(c.Key()))
	scenario.Run(t, c, "mkdir", "/home")
	scenario.Run(t, c, "policy", "set", "/home", "files=changeable", "snapshot=7d")
	for _, key := range []string{"key A", "key B"} {
		plain := scenario.LoginOf(t, c, scenario.Binaries(), "--block-tls", "on")
		scenario.Sh(t, "cd %s; install -o 2001 -m 600 key user.key", plain.Top)
		m, err := c.Mount("--block-tls", "on", "--write-behind", "--key-file", plain.Top+"/key")
		require.NoError(t, err)
		t.Cleanup(m.Close)
		behind := plain
		behind.Mount = m.Dir
		machines = append(machines, machine{plain, key}, machine{behind, key + " and write-behind"})
	}
	return machines
}

// story is the run of one seed. Its log is the report of a failure.
type story struct {
	t        *testing.T
	random   *rand.Rand
	accident accident
	work     machine // runs the programs and the accident
	rescue   machine // runs undelete and the checks
	rights   string  // of undelete; "": any

	editor, git, build *program
	databases          []*database
	programs           []*program // all of them

	began, ended time.Time // of the accident, by the cluster's clock
	clockFile    string    // of a cluster of its own
}

func newStory(t *testing.T, n uint64, a accident, rights string, machines []machine) *story {
	s := &story{t: t, rights: rights, random: rand.New(rand.NewPCG(n, 0)), accident: a}
	budget := "history=200GiB"
	if s.accident.erased != "" {
		machines, budget = s.startInPast(), "history=16MiB"
	}
	i := s.random.IntN(len(machines))
	s.work = machines[i]
	s.rescue = machines[i^oneOf(s, 0, 0, 0, 1, 1, 2, 3)] // the same machine, the same key, or another key
	s.work.Login = s.work.Home(t, fmt.Sprint("/home/", n, strings.ReplaceAll(rights, " ", "-")), "quota=100GiB", budget)
	s.rescue.T, s.rescue.Path, s.rescue.Dir = t, s.work.Path, s.rescue.Mount+s.work.Path
	s.tell("%s=%d: she works on the machine with %s", seed.Variable, n, s.work.name)
	return s
}

// budgetDelay is how long a budget leaves a version alone, and some more.
const budgetDelay = 11 * time.Minute

// startInPast starts a cluster whose clock is budgetDelay behind.
func (s *story) startInPast() []machine {
	s.clockFile = filepath.Join(s.t.TempDir(), "clock")
	require.NoError(s.t, os.WriteFile(s.clockFile, fmt.Append(nil, -int64(budgetDelay)), 0o644))
	return startMachines(s.t, "--gc-interval", "1s", "--unsafe-test-knobs", "--test-clock-file", s.clockFile)
}

// awaitBudget lets budgetDelay pass.
func (s *story) awaitBudget() {
	s.stopPrograms()
	s.began, s.ended = s.began.Add(-budgetDelay), s.ended.Add(-budgetDelay)
	require.NoError(s.t, os.WriteFile(s.clockFile, []byte("0"), 0o644))
	s.work.Await("eggs snapshots " + s.accident.erased + " | grep ^erased")
}

func oneOf[T any](s *story, choices ...T) T { return choices[s.random.IntN(len(choices))] }

func (s *story) tell(format string, a ...any) {
	s.t.Helper()
	s.t.Log(time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, a...))
}

// pause paces the user, for one of some numbers of seconds.
func (s *story) pause(seconds ...time.Duration) { time.Sleep(oneOf(s, seconds...) * time.Second) }

func (s *story) play() {
	defer s.stopPrograms()
	s.work.OK(scenario.Owner, sourceTree)
	s.furnish()
	s.startPrograms()
	s.pause(1, 2)
	lastMoment := s.vacate()
	s.pause(2) // the least age of a lost file
	before := s.copyOf(s.work)
	lastMoment()

	s.cause()
	s.workOn()
	if s.accident.erased != "" {
		s.awaitBudget()
	}
	want := s.expect(before, s.copyOf(s.work))
	s.undelete(want)
	s.judge(want)
	s.checkPrograms()
}

// furnish fills the home.
func (s *story) furnish() {
	s.work.OK(scenario.Owner, furniture)
	if s.accident.erased != "" {
		s.work.OK(scenario.Owner, "head -c 20M /dev/urandom >"+s.accident.erased)
	}
}

// cause runs the accident.
func (s *story) cause() {
	s.tell("the accident, in %s: %s", s.accident.dir, s.accident.script)
	s.began = time.Now()
	s.work.OK(scenario.Owner, "cd "+s.accident.dir+"; "+s.accident.script)
	s.ended = time.Now()
}
