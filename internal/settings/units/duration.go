package units

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A duration has no start date, so its months and years have fixed lengths.
const (
	day   = 24 * time.Hour
	week  = 7 * day
	month = 30 * day
	year  = 365 * day
)

var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": day, "day": day, "w": week, "week": week,
	"mo": month, "month": month, "y": year, "yr": year, "year": year,
}

// termPattern matches a number, its unit, and the separator after them.
var termPattern = regexp.MustCompile(`^((?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?)\s*([a-zA-Zµ]*)([\s,]*)`)

// term is one number of a duration, with its unit.
type term struct {
	count  float64
	unit   time.Duration
	symbol string // the unit as it was written
}

// ParseDuration parses a duration that is not negative, such as 90s, 1h30m, "5 minutes", 30d, 6mo or 1y. Only 0 needs
// no unit.
func ParseDuration(text string) (time.Duration, error) {
	trimmed := strings.TrimSpace(text)
	if d, err := time.ParseDuration(trimmed); err == nil && d >= 0 { // exact to the nanosecond
		return d, nil
	}
	terms, err := parseTerms(trimmed)
	sum := 0.0
	for _, t := range terms {
		sum += t.count * float64(t.unit)
	}
	if sum >= math.MaxInt64 {
		err = errors.New("it is longer than 292 years")
	}
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration such as 90s, 12h, 30d or 6mo: %w", text, err)
	}
	if mayMeanMonths(terms) {
		err = fmt.Errorf("%q is %w: write min for minutes, or mo for months", text, ErrAmbiguous)
	}
	return time.Duration(sum), err
}

// WithSeconds adds the unit s to a bare number. By the convention of FUSE, timeouts in mount options need none.
func WithSeconds(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return text + "s"
	}
	return text
}

func parseTerms(text string) (terms []term, err error) {
	if strings.HasPrefix(text, "-") {
		return nil, errNegative
	}
	for rest := strings.TrimPrefix(text, "+"); rest != "" || len(terms) == 0; {
		match := termPattern.FindStringSubmatch(rest)
		if match == nil {
			return nil, errNoNumber
		}
		number, symbol, separator := match[1], match[2], match[3]
		name := strings.ToLower(symbol)
		unit := cmp.Or(durationUnits[name], durationUnits[strings.TrimSuffix(name, "s")])
		switch {
		case symbol == "" && separator == ",":
			return nil, errComma
		case symbol == "":
			return nil, fmt.Errorf("%s has no unit", number)
		case unit == 0:
			return nil, fmt.Errorf("unknown unit %q", symbol)
		}
		count, err := strconv.ParseFloat(number, 64)
		if err != nil {
			return nil, fmt.Errorf("%s is out of range", number)
		}
		terms = append(terms, term{count, unit, symbol})
		rest = rest[len(match[0]):]
	}
	return terms, nil
}

// mayMeanMonths reports whether an m or M stands where other programs read it as months: 6M, 1y6m and 6m2d, but
// neither 6m nor 1H30M.
func mayMeanMonths(terms []term) bool {
	for i, t := range terms {
		if t.symbol != "m" && t.symbol != "M" {
			continue
		}
		var before, after time.Duration
		if i > 0 {
			before = terms[i-1].unit
		}
		if i+1 < len(terms) {
			after = terms[i+1].unit
		}
		if before == time.Hour || after == time.Second {
			continue
		}
		if t.symbol == "M" || before == year || after >= day {
			return true
		}
	}
	return false
}
