package display

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"

	"eggsfs/eggs"
)

// Event is something that a node reported.
type Event struct {
	Time        eggs.Time
	Node        eggs.NodeID
	Level, Text string
}

// foldGap is the longest pause within one series of events. The coordinator decides about one disk a second.
const foldGap = time.Minute

var (
	diskInText     = regexp.MustCompile(`\bdisk [0-9a-f]{8,16}\b`)
	durationInText = regexp.MustCompile(`\b([0-9]+h)?([0-9]+m)?[0-9.]+s\b`)
)

// FoldDisks replaces each series of events that say the same about different disks by its first event, with a count of
// the others. The disks of a dead node would otherwise displace all other events. The result is oldest first.
func FoldDisks(events []Event) []Event {
	type series struct {
		at    int // in folded
		last  eggs.Time
		disks []string
	}
	byTime := func(a, b Event) int { return cmp.Compare(a.Time, b.Time) }
	var folded []Event
	var all []*series
	open := map[Event]*series{}
	for _, e := range slices.SortedStableFunc(slices.Values(events), byTime) {
		disk := diskInText.FindString(e.Text)
		pattern := e
		pattern.Time, pattern.Text = 0, durationInText.ReplaceAllString(diskInText.ReplaceAllString(e.Text, ""), "")
		s := open[pattern]
		if s == nil || e.Time-s.last > eggs.Time(foldGap) || slices.Contains(s.disks, disk) {
			s = &series{at: len(folded)}
			folded, all, open[pattern] = append(folded, e), append(all, s), s
		}
		s.last, s.disks = e.Time, append(s.disks, disk)
	}
	for _, s := range all {
		switch others := len(s.disks) - 1; {
		case others == 1:
			folded[s.at].Text += "; likewise 1 other disk"
		case others > 1:
			folded[s.at].Text += fmt.Sprintf("; likewise %d other disks", others)
		}
	}
	return folded
}
