package retention

import (
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Monthly is the period of calendar months. Its names are not reserved, since users of earlier releases may have them.
const Monthly = "monthly"

// Periods are the names of a schedule's periods, from the shortest.
var Periods = []string{"hourly", "daily", "weekly", Monthly}

// periodLengths has the periods of a fixed length.
var periodLengths = map[string]time.Duration{"hourly": time.Hour, "daily": 24 * time.Hour, "weekly": 7 * 24 * time.Hour}

// IsPeriod reports whether a name is one of Periods.
func IsPeriod(name string) bool { return slices.Contains(Periods, name) }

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
	if period == Monthly {
		year, month, _ := time.Unix(0, t).UTC().Date()
		return eggs.TimeOf(time.Date(year, month+time.Month(n), 1, 0, 0, 0, 0, time.UTC))
	}
	length := periodLengths[period]
	return eggs.TimeOf(time.Unix(0, t).Truncate(length).Add(time.Duration(n) * length))
}

// Overdue reports whether a period has missed two snapshots.
func Overdue(p *wire.ScheduledPeriod, now eggs.Time) bool {
	const grace = 10 * time.Minute // for a snapshot that has just become due
	if p.Name == Monthly {
		return now > boundary(Monthly, int64(Due(p)), 1)+eggs.Time(grace)
	}
	return now > Due(p)+eggs.Time(periodLengths[p.Name]+grace)
}

const nameLayout = "20060102-1504"

// ScheduledName returns the name of a period's snapshot of that time, such as daily-20261229-0000.
func ScheduledName(period string, t eggs.Time) string {
	return period + "-" + time.Unix(0, int64(t)).UTC().Format(nameLayout)
}

// PeriodOf returns the period that has created a snapshot, or "".
func PeriodOf(s *wire.NamedSnapshot) string {
	if s.GetMonthly() {
		return Monthly
	}
	return ReservedFor(s.GetName())
}

// ReservedFor returns the period whose snapshots have names of this form, or "". Only schedules can use such names.
func ReservedFor(name string) string {
	period, when, _ := strings.Cut(name, "-")
	if _, err := time.Parse(nameLayout, when); err != nil || periodLengths[period] == 0 {
		return ""
	}
	return period
}
