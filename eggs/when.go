package eggs

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"eggsfs/internal/settings/units"
)

// layouts are the formats of a moment that ParseTime reads. Those without a zone are in local time.
var layouts = []string{
	time.RFC3339Nano,
	"2006-01-02T15:04:05.999999999", "2006-01-02T15:04",
	"2006-01-02 15:04:05.999999999", "2006-01-02 15:04", "2006-01-02",
}

// ParseTime parses a past time as people write it: 2026-12-17T18:30:00Z, "2026-12-17 18:30", 2026-12-17 (its
// first instant), 18:30 (the last one), @1797532200 (seconds since 1970), or how long ago it was: 90m, 3d. relative
// is true for the latter, which are another moment at each call.
func ParseTime(text string, now time.Time) (t Time, relative bool, err error) {
	text = strings.TrimSpace(text)
	for _, l := range layouts {
		if at, err := time.ParseInLocation(l, text, now.Location()); err == nil {
			return checkTime(text, at, now, false)
		}
	}
	for _, l := range []string{"15:04:05", "15:04"} {
		clock, err := time.ParseInLocation(l, text, now.Location())
		if err != nil {
			continue
		}
		y, m, d := now.Date()
		at := time.Date(y, m, d, clock.Hour(), clock.Minute(), clock.Second(), 0, now.Location())
		if at.After(now) {
			at = at.AddDate(0, 0, -1)
		}
		return checkTime(text, at, now, true)
	}
	if s, ok := strings.CutPrefix(text, "@"); ok {
		if n, err := strconv.ParseInt(s, 10, 64); err == nil {
			return checkTime(text, time.Unix(n, 0), now, false)
		}
	}
	ago, err := units.ParseDuration(strings.TrimSuffix(text, "ago"))
	if err == nil {
		return checkTime(text, now.Add(-ago), now, true)
	}
	if errors.Is(err, units.ErrAmbiguous) {
		return 0, false, E("eggs.ParseTime", Invalid, "not a time: "+err.Error())
	}
	return 0, false, E("eggs.ParseTime", Invalid, "not a time: "+strconv.Quote(text)+
		"; write 2026-12-17T18:30:00Z, 18:30, or 90m or 3d for so long ago")
}

// checkTime refuses a moment in the future, as the files at that moment could still change.
func checkTime(text string, at, now time.Time, relative bool) (Time, bool, error) {
	if at.After(now) || at.Unix() <= 0 {
		return 0, false, E("eggs.ParseTime", Invalid, "not a past time: "+strconv.Quote(text))
	}
	return TimeOf(at), relative, nil
}
