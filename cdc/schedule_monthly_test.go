package cdc

import (
	"strings"
	"testing"
)

// TestMonthlySchedule: the period follows the calendar. Users may have snapshots with its names: it neither prunes
// them, nor takes one for its own.
func TestMonthlySchedule(t *testing.T) {
	c := newCatalogMachine(t)
	c.must(makeSnapshot(root, "monthly-20260101-0000"))
	c.must(withKey(7, makeSnapshot(root, "monthly-20280301-0000")))
	c.must(scheduleSnapshots(root, every("monthly", 2)))
	for _, step := range [][2]string{
		{"2027-12-31 23:58", "m20271231-2358 m20280301-0000"},
		{"2028-01-01 00:00", "m20271231-2358 m20280101-0000 m20280301-0000"},
		{"2028-01-31 23:59", "m20271231-2358 m20280101-0000 m20280301-0000"},
		{"2028-02-01 00:00", "m20280101-0000 m20280201-0000 m20280301-0000"},
		{"2028-02-29 23:59", "m20280101-0000 m20280201-0000 m20280301-0000"},
		{"2028-03-01 00:00", "m20280201-0000 m20280301-0000 m20280301-0000-2"},
		{"2028-07-15 12:00", "m20280301-0000 m20280301-0000-2 m20280715-1200"},
		{"2028-08-01 00:00", "m20280301-0000 m20280715-1200 m20280801-0000"},
	} {
		c.at(step[0])
		c.runSchedules()
		c.wantListed(strings.ReplaceAll("m20260101-0000 "+step[1], "m", "monthly-"))
	}
}
