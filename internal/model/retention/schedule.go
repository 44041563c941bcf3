package retention

import (
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Periods are the names of a schedule's periods, from the shortest.
var Periods = []string{"hourly", "daily", "weekly"}

var periodLengths = map[string]time.Duration{"hourly": time.Hour, "daily": 24 * time.Hour, "weekly": 7 * 24 * time.Hour}

// PeriodLength returns the length of a period, or 0 if the name is unknown.
func PeriodLength(name string) time.Duration { return periodLengths[name] }

// Due returns when a period's next snapshot is due: at once if it has none, and otherwise at the next boundary in UTC.
// Weeks begin on Monday, as does the year 1, from which Truncate counts.
func Due(p *wire.ScheduledPeriod) eggs.Time {
	if p.Last == 0 {
		return eggs.Time(p.Since)
	}
	return boundary(p.Name, p.Last, 1)
}

// boundary returns a period's nth boundary after a time.
func boundary(period string, t int64, n int) eggs.Time {
	length := PeriodLength(period)
	return eggs.TimeOf(time.Unix(0, t).Truncate(length).Add(time.Duration(n) * length))
}

// Overdue reports whether a period has missed two snapshots.
func Overdue(p *wire.ScheduledPeriod, now eggs.Time) bool {
	const grace = 10 * time.Minute // for a snapshot that has just become due
	return now > Due(p)+eggs.Time(PeriodLength(p.Name)+grace)
}

const nameLayout = "20060102-1504"

// ScheduledName returns the name of a period's snapshot of that time, such as daily-20261229-0000.
func ScheduledName(period string, t eggs.Time) string {
	return period + "-" + time.Unix(0, int64(t)).UTC().Format(nameLayout)
}

// PeriodOf returns the period whose snapshots have names of this form, or "". Only schedules can use such names.
func PeriodOf(name string) string {
	period, when, _ := strings.Cut(name, "-")
	if _, err := time.Parse(nameLayout, when); err != nil || PeriodLength(period) == 0 {
		return ""
	}
	return period
}
