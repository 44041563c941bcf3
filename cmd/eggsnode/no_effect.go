package main

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"eggsfs/internal/node"
	"eggsfs/internal/settings/units"
)

// noteZero notes a setting that was given as 0, which node.Config would replace by the default.
func (s *settings) noteZero(name string, zero bool) {
	if set := s.given[name]; set != nil && zero {
		s.odd = append(s.odd, fmt.Sprintf("%s (%s): 0 is not supported; leave it out for the default", name, set.from))
	}
}

// noteReplicas notes that a later start changes --replicas, which only the cluster's first start uses. The start
// continues: the configuration may only have been updated to match 'eggs cluster set'.
func (s *settings) noteReplicas(replicas int, remembered string) {
	if replicas != 0 && strconv.Itoa(replicas) != remembered {
		s.odd = append(s.odd, fmt.Sprintf("replicas (%s) has no effect after the first start: leave it out, and run "+
			"'eggs cluster set replicas=%d'", s.given["replicas"].from, replicas))
	}
}

// bitsUnit matches a size whose unit is written like one of bits, such as "100 Mb/s".
var bitsUnit = regexp.MustCompile(`[KMGTP]i?b(/s)?$`)

// unitWarnings returns a warning for each size or duration that is probably not read as it was meant. They are not
// refused, since releases accepted them.
func (s *settings) unitWarnings() (warnings []string) {
	const plausible = 64 << 10 // bytes; a smaller number without a unit was meant as MiB, GiB or per cent
	r := &reader{settings: s}
	for _, name := range []string{"reserve", "repair-rate", "scrub-rate"} {
		text, per := strings.TrimSpace(r.text(name)), "/s"
		if name == "reserve" {
			per = ""
		}
		n, err := strconv.ParseFloat(strings.TrimSuffix(text, "/s"), 64)
		switch {
		case err == nil && n > 0 && n < plausible:
			warnings = append(warnings, fmt.Sprintf("%s %s (%s) has no unit and is read as %g B%s; for more, write a "+
				"unit, such as \"%g MiB\"", name, text, s.given[name].from, n, per, n))
		case bitsUnit.MatchString(text):
			warnings = append(warnings, fmt.Sprintf("%s %s (%s) is read as bytes, not bits: %s%s", name, text,
				s.given[name].from, sizeText(quantity(r, name, units.ParseRate)), per))
		}
	}
	for _, name := range []string{"gc-interval", "backup-interval"} {
		if d, err := units.ParseDuration(r.text(name)); errors.Is(err, units.ErrAmbiguous) {
			warnings = append(warnings, fmt.Sprintf("%s (%s) is read as %s, but %v", name, s.given[name].from, d, err))
		}
	}
	return warnings
}

// ignored returns a warning for each valid setting that another one overrides. They are not refused, since scripts give
// the same settings to all nodes, and to both a restore and the start after it.
func (s *settings) ignored(cfg *node.Config) (warnings []string) {
	if len(cfg.Disks) > 0 && cfg.BlockServices > 0 {
		warnings = append(warnings, "--block-services is ignored, since --disk is given")
	}
	if !s.flags.Changed("restore") {
		return warnings
	}
	if s.flags.Changed("replicas") {
		warnings = append(warnings, "--replicas is ignored: the backup has that setting; "+
			"'eggs cluster set replicas=N' changes it")
	}
	for _, name := range []string{"gc-interval", "pprof"} {
		if s.flags.Changed(name) {
			warnings = append(warnings, "--"+name+" is not remembered: give it again when the node starts")
		}
	}
	return warnings
}
