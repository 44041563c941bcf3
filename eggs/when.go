package eggs

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// layouts are the formats of a moment that ParseTime reads. Those without a zone are in local time.
var layouts = []string{
	time.RFC3339Nano,
	"2006-01-02T15:04:05.999999999", "2006-01-02T15:04",
	"2006-01-02 15:04:05.999999999", "2006-01-02 15:04", "2006-01-02",
}

// units are the units that ParseDuration reads beside those of time.ParseDuration.
var units = map[string]time.Duration{"d": 24 * time.Hour, "w": 7 * 24 * time.Hour}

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
	if ago, ok := ParseDuration(strings.TrimSpace(strings.TrimSuffix(text, "ago"))); ok {
		return checkTime(text, now.Add(-ago), now, true)
	}
	return 0, false, E("eggs.ParseTime", Invalid, "not a time: "+strconv.Quote(text)+
		"; write 2026-12-17T18:30:00Z, 18:30, or 90m or 3d for so long ago")
}

// ParseDuration reads a time that is not negative as people write it: 90m, 12h, 3d, 2w.
func ParseDuration(text string) (d time.Duration, ok bool) {
	for unit, d := range units {
		number, ok := strings.CutSuffix(text, unit)
		if n, err := strconv.ParseFloat(number, 64); ok && err == nil {
			n *= float64(d)
			return time.Duration(n), n >= 0 && n < math.MaxInt64
		}
	}
	d, err := time.ParseDuration(text)
	return d, err == nil && d >= 0
}

// checkTime refuses a moment in the future, as the files at that moment could still change.
func checkTime(text string, at, now time.Time, relative bool) (Time, bool, error) {
	if at.After(now) || at.Unix() <= 0 {
		return 0, false, E("eggs.ParseTime", Invalid, "not a past time: "+strconv.Quote(text))
	}
	return TimeOf(at), relative, nil
}
