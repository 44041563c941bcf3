package cli

import (
	"time"

	"eggsfs/eggs"
)

func LocalTime(t time.Time) string { return t.Local().Format(time.DateTime) }

func TimeUnlessZero(t eggs.Time) *time.Time {
	if t == 0 {
		return nil
	}
	return new(t.Std().UTC())
}

func FormatSeconds(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Format(time.RFC3339)
}

// FormatChangeTime formats the time of a change for --at, which shows the state after the change: it rounds up to a
// millisecond.
func FormatChangeTime(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Add(time.Millisecond - 1).Truncate(time.Millisecond).Format("2006-01-02T15:04:05.000Z07:00")
}

func ExactTime(t eggs.Time) string { return t.Std().UTC().Format(time.RFC3339Nano) }
