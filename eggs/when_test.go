package eggs

import (
	"testing"
	"time"
)

// TestParseTime: what people type for a moment, each in the zone where they are.
func TestParseTime(t *testing.T) {
	zone := time.FixedZone("here", 3600)
	now := time.Date(2026, 12, 17, 12, 0, 0, 0, zone)
	at := func(d, h, m int) time.Time { return time.Date(2026, 12, d, h, m, 0, 0, zone) }
	for _, c := range []struct {
		text     string
		want     time.Time
		relative bool
	}{
		{"2026-12-17T10:30:00Z", at(17, 11, 30), false},
		{"2026-12-17T11:30:00.25+01:00", at(17, 11, 30).Add(250 * time.Millisecond), false},
		{"2026-12-16 11:30", at(16, 11, 30), false},
		{"2026-12-16T11:30:00", at(16, 11, 30), false},
		{"2026-12-16", at(16, 0, 0), false},
		{"11:30", at(17, 11, 30), true},
		{"12:30", at(16, 12, 30), true},
		{"@1797532200", time.Unix(1797532200, 0), false},
		{"90m", at(17, 10, 30), true},
		{"2d", at(15, 12, 0), true},
		{"1.5d ago", at(16, 0, 0), true},
		{"1mo", at(17-30, 12, 0), true},
		{"1 year ago", at(17-365, 12, 0), true},
		{"1w", at(10, 12, 0), true},
	} {
		now := now
		if c.text[0] == '@' {
			now = c.want.Add(time.Hour)
		}
		got, relative, err := ParseTime(c.text, now)
		if err != nil || !got.Std().Equal(c.want) || relative != c.relative {
			t.Errorf("%q is %v, %v, %v; want %v", c.text, got, relative, err, c.want)
		}
	}
	for _, bad := range []string{"", "yesterday", "2026-13-01", "-3h", "@x", "2026-12-17T13:00:00+01:00", "1969-01-01", "d"} {
		if got, _, err := ParseTime(bad, now); KindOf(err) != Invalid || err == nil {
			t.Errorf("%q is taken for %v", bad, got)
		}
	}
}

// TestSnapshotPolicy: a version stays for its time, and as long as it is one of the newest.
func TestSnapshotPolicy(t *testing.T) {
	p := SnapshotPolicy{KeepFor: time.Hour, KeepVersions: 2}
	ended := Time(1e18)
	for _, c := range []struct {
		message string
		newer   int
		now     Time
		want    bool
	}{
		{"young and old-fashioned", 5, ended + Time(time.Hour) - 1, true},
		{"its time is over, and two are newer", 2, ended + Time(time.Hour), false},
		{"its time is over, but it is one of two", 1, ended + Time(time.Hour), true},
	} {
		if got := p.keeps(ended, c.newer, c.now); got != c.want {
			t.Errorf("%s: kept %v", c.message, got)
		}
	}
	for _, days := range []int64{85_000, 100_000, 106_751} { // such a duration means forever
		p := SnapshotPolicy{KeepFor: time.Duration(days) * 24 * time.Hour}
		if !p.keeps(TimeOf(time.Now()), 9, TimeOf(time.Now().Add(time.Hour))) {
			t.Errorf("what is kept for %d days is gone after an hour", days)
		}
	}
}

// keeps reports whether a version stays.
func (p SnapshotPolicy) keeps(ended Time, newer int, now Time) bool {
	return p.Until(ended) > now || p.Counts(newer)
}
