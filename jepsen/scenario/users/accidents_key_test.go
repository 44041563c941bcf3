package users

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/jepsen/scenario"
)

// TestAccidentsWithAndWithoutKey checks that a key changes no name and no content that a user gets back. Each accident
// happens in two homes. No other program runs in them, since its timing would differ.
func TestAccidentsWithAndWithoutKey(t *testing.T) {
	needs.Root(t)
	needs.Programs(t, "setpriv", "git", "rsync")
	machines := startMachines(t)
	slots := make(chan struct{}, storiesAtOnce/2)
	var pairs sync.WaitGroup
	turn := 0
	for n := range seed.Runs(t, len(accidents)) {
		a := accidents[turn%len(accidents)]
		turn++
		slots <- struct{}{}
		pairs.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed=", n), func(t *testing.T) { compareRights(t, n, a, machines) })
		})
	}
	pairs.Wait()
}

func compareRights(t *testing.T, n uint64, a accident, machines []machine) {
	var results [2]homeCopy
	var stories sync.WaitGroup
	for i, rights := range []string{"no key", "a key"} {
		stories.Go(func() {
			t.Run(rights, func(t *testing.T) { results[i] = newStory(t, n, a, rights, machines).playAlone() })
		})
	}
	stories.Wait()
	if t.Failed() {
		return
	}
	names := maps.Clone(results[0])
	maps.Copy(names, results[1])
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if without, with := results[0][name], results[1][name]; without != with {
			t.Errorf("after %q, %s is %.60q without a key, and %.60q with one", a.script, name, without, with)
		}
	}
}

// dateInName matches what an offered command adds to the name of a version.
var dateInName = regexp.MustCompile(`\.\d{8}T\d{6}\.\d{3}`)

// playAlone is play without programs. It returns the home after undelete. The homes have random content, so a file
// that has some known content is described by where that was.
func (s *story) playAlone() homeCopy {
	if strings.Contains(s.accident.dir+s.accident.script, "src") {
		s.work.OK(scenario.Owner, sourceTree)
	}
	s.furnish()
	s.work.OK(scenario.Owner, "echo rows >lab/db.journal")
	s.pause(2)
	before := s.copyOf(s.work)
	s.cause()
	s.pause(2)
	if s.accident.erased != "" {
		s.awaitBudget()
	}
	want := s.expect(before, s.copyOf(s.work))
	s.undelete(want)
	s.judge(want)

	origins := map[string]string{}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(before))) {
		origins[before[name]] = "like " + name + " before the accident"
	}
	result := homeCopy{}
	for name, content := range s.copyOf(s.rescue) {
		if origins[content] != "" {
			content = origins[content]
		} else if content == want.present[name] {
			content = "as the accident has left it"
		}
		result[dateInName.ReplaceAllString(name, "")] = content
	}
	return result
}
