package users

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"eggsfs/jepsen/scenario"
)

// undelete runs the command of the users' page. If she then lacks content, it runs one of the offered commands.
func (s *story) undelete(want expectation) {
	a := s.accident
	dir, target := a.dir, a.target
	if a.remedy == severalFiles {
		switch oneOf(s, "the tree", "the tree", "her directory", "the home") {
		case "her directory":
			target = "."
		case "the home":
			dir, target = ".", "."
		}
	}
	setup := "cd " + dir + "; export EGGS_CLUSTER=" + strings.Join(s.rescue.Cluster.Addrs(), ",")
	rights := cmp.Or(s.rights, oneOf(s, "no key", "no key", "a key", "a key and absolute paths"))
	if rights != "no key" {
		setup += " EGGS_KEY_FILE=" + s.rescue.Top + "/user.key"
	}
	if rights == "a key and absolute paths" {
		target = path.Join(s.rescue.Path, dir, target)
	}
	s.tell("she is in %s on the machine with %s, and has %s", dir, s.rescue.name, rights)
	enter := func(command string) (stderr string) {
		const divider = "standard output:"
		out := s.rescue.OK(scenario.Owner,
			fmt.Sprintf(`%s; set +e; out=$(%s); printf 'exit code %%d, %s\n%%s' $? "$out"`,
				setup, command, divider))
		s.tell("$ %s\n%s", command, out)
		stderr, _, _ = strings.Cut(out, divider)
		return stderr
	}

	stderr := enter(string(a.remedy) + " " + target)
	if lacking := want.lacking(s.copyOf(s.rescue)); len(lacking) > 0 {
		s.tell("she lacks %q", lacking)
		if command := s.choose(stderr, lacking); command != "" {
			stderr = enter(command)
		}
	}
	isTold := strings.Contains(stderr, path.Base(a.erased)+": ") && strings.Contains(stderr, "exit code 6")
	if a.erased != "" && !isTold {
		s.t.Errorf("she is not told that %s is erased", a.erased)
	}
}

var (
	offerPattern = regexp.MustCompile(`(?m)^(.*?)(eggs undelete .*)$`)
	timePattern  = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)`)
)

// choose returns the offered command that fits the program and the time of the accident, or "". She knows the time
// to the second, and prefers the offer that names most of the files that she lacks. Among equals she takes the first.
func (s *story) choose(stderr string, lacking []string) string {
	type offer struct {
		command  string
		distance time.Duration // from the accident
	}
	var fitting []offer
	began := s.began.Truncate(time.Second)
	for _, m := range offerPattern.FindAllStringSubmatch(stderr, -1) {
		description, command := m[1], m[2]
		var times []time.Time
		for _, text := range timePattern.FindAllString(description, -1) {
			if at, err := time.Parse(time.RFC3339, text); err == nil {
				times = append(times, at.Truncate(time.Second))
			}
		}
		words := strings.FieldsFunc(description, func(r rune) bool { return strings.ContainsRune(" \t,:()", r) })
		isVersion := len(times) == 2 && strings.Contains(command, " --as ")
		herProgram := slices.Contains(words, s.accident.program()) || slices.Contains(words, "-")
		switch {
		case isVersion:
			wasCurrent := times[0].Before(began) && !times[1].Before(began)
			if wasCurrent && strings.Contains(command, path.Base(lacking[0])) {
				fitting = append(fitting, offer{command, 0})
			}
		case len(times) > 0 && herProgram:
			distance := max(0, began.Sub(times[0]), times[0].Sub(s.ended))
			named := slices.DeleteFunc(slices.Clone(lacking), func(p string) bool {
				return !strings.Contains(description, path.Base(p))
			})
			distance -= time.Duration(len(named)) // it only breaks ties
			if len(named) == 0 {
				distance += time.Second
			}
			fitting = append(fitting, offer{command, distance})
		}
	}
	if len(fitting) == 0 {
		s.tell("no offered command fits her accident")
		return ""
	}
	return slices.MinFunc(fitting, func(a, b offer) int { return cmp.Compare(a.distance, b.distance) }).command
}
