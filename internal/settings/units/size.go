package units

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

var (
	// thousands matches a number whose commas group its digits.
	thousands = regexp.MustCompile(`^[1-9]\d?\d?(,\d\d\d?)*,\d\d\d(\.\d*)?$`)
	// bitRate matches the usual notation of bits per second.
	bitRate = regexp.MustCompile(`[KMGT]i?b/s$`)

	errTooLarge = errors.New("it is 8 EiB or more")
)

// ParseSize returns the bytes of a size such as 4096, 500MB or "1.5 GiB". They are at most math.MaxInt64.
func ParseSize(text string) (uint64, error) {
	n, err := parseBytes(text)
	if err != nil {
		return 0, fmt.Errorf("%q is not a size such as 500 MB or 1.5 GiB: %w", text, err)
	}
	return n, nil
}

// ParseRate returns the bytes per second of a size, which may end in "/s".
func ParseRate(text string) (uint64, error) {
	trimmed := strings.TrimSpace(text)
	n, err := parseBytes(strings.TrimSuffix(trimmed, "/s"))
	if err != nil {
		return 0, fmt.Errorf("%q is not a rate such as 200 MB/s or 1.5 GiB/s: %w", text, err)
	}
	if bitRate.MatchString(trimmed) {
		return n, fmt.Errorf("%q is %w: b may mean bits; write bytes, with B", text, ErrAmbiguous)
	}
	return n, nil
}

func parseBytes(text string) (uint64, error) {
	text = strings.ReplaceAll(strings.TrimSpace(text), "_", "")
	if strings.HasPrefix(text, "-") {
		return 0, errNegative
	}
	suffix := strings.TrimLeft(text, "0123456789.,")
	number := strings.TrimSuffix(text, suffix)
	if number == "" {
		return 0, errNoNumber
	}
	if strings.Contains(number, ",") && !thousands.MatchString(number) {
		return 0, errComma
	}
	number = strings.ReplaceAll(number, ",", "")
	unit, err := sizeUnit(strings.TrimSpace(suffix))
	if err != nil {
		return 0, err
	}
	if n, err := strconv.ParseUint(number, 10, 64); err == nil { // exact, also above 2^53
		if n > math.MaxInt64/unit {
			return 0, errTooLarge
		}
		return n * unit, nil
	}
	n, err := strconv.ParseFloat(number, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a number", number)
	}
	n *= float64(unit)
	if n >= math.MaxInt64 {
		return 0, errTooLarge
	}
	return uint64(n), nil
}

var sizePrefixes = map[string]uint64{
	"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "p": 1e15, "e": 1e18,
	"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40, "pi": 1 << 50, "ei": 1 << 60,
}

func sizeUnit(name string) (uint64, error) {
	unit, ok := sizePrefixes[strings.TrimSuffix(strings.ToLower(name), "b")]
	if !ok {
		return 0, fmt.Errorf("unknown unit %q", name)
	}
	return unit, nil
}
