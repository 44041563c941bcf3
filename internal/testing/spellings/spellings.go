// Package spellings gives the same sizes, rates, durations and settings files to every setting of every program.
package spellings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"
)

// Table has the spellings of one kind of value.
type Table[T comparable] struct {
	Accepted map[string]T
	Refused  map[string]string // with a part of the error
}

// Sizes are within the range of every setting.
var Sizes = Table[uint64]{
	Accepted: map[string]uint64{
		"8192": 8192, "8192B": 8192, "8KiB": 8192, "8 kib": 8192, "8Ki": 8192, " 8KiB\r": 8192, "8_192": 8192,
		"8,192": 8192, "8.192kB": 8192, "0.0625MiB": 65536,
	},
	Refused: map[string]string{
		"1,5TB": "comma", "1,50 GiB": "comma", "0,500GB": "comma", "1.000,5MB": "comma", "1,000,5MB": "comma",
		"-1": "negative", "5%": "unknown unit", "1Gbit": "unknown unit", "GiB": "number is missing",
		"1.2.3": "not a number", "8EiB": "8 EiB or more", "99999999999999999999": "8 EiB or more",
	},
}

// Rates are in bytes per second.
var Rates = Table[uint64]{
	Accepted: map[string]uint64{"100MB": 1e8, "100MB/s": 1e8, "1.5 MiB/s\r": 3 << 19, "1,000,000": 1e6},
	Refused: map[string]string{
		"1,5MB": "comma", "1,5MB/s": "comma", "100Mb/s": "bits", "100Mbps": "unknown unit", "1GB/h": "unknown unit",
	},
}

const day = 24 * time.Hour

// Durations are within the range of every setting.
var Durations = Table[time.Duration]{
	Accepted: map[string]time.Duration{
		"90s": 90 * time.Second, "6m": 6 * time.Minute, "6 Minutes": 6 * time.Minute, " 6min\r": 6 * time.Minute,
		"1h30m": 90 * time.Minute, "1H30M": 90 * time.Minute, "1 hour, 30 mins": 90 * time.Minute,
		".5d": day / 2, "1e2d": 100 * day, "1d12h": 36 * time.Hour, "2w": 14 * day,
		"6mo": 180 * day, "6 months": 180 * day, "1y": 365 * day, "1y6mo": 545 * day,
	},
	Refused: map[string]string{
		"6M": "mo for months", "1y6m": "mo for months", "6m2d": "mo for months", "1,5h": "comma", "1h30": "no unit",
		"3 moons": "unknown unit", "soon": "number is missing", "300y": "292 years",
	},
}

// Check gives each spelling to one setting.
func (table Table[T]) Check(t *testing.T, setting string, parse func(text string) (T, error)) {
	t.Helper()
	for text, want := range table.Accepted {
		if got, err := parse(text); err != nil || got != want {
			t.Errorf("%s %q: got %v, %v; want %v", setting, text, got, err, want)
		}
	}
	for text, cause := range table.Refused {
		if got, err := parse(text); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s %q: got %v, %v; want an error with %q", setting, text, got, err, cause)
		}
	}
}

// InList returns the spellings that can be items of a comma-separated list.
func (table Table[T]) InList() Table[T] {
	return Table[T]{withoutCommas(table.Accepted), withoutCommas(table.Refused)}
}

func withoutCommas[V any](all map[string]V) map[string]V {
	some := map[string]V{}
	for text, v := range all {
		if !strings.Contains(text, ",") {
			some[text] = v
		}
	}
	return some
}

// Flags checks each flag whose type is a size or a duration, and returns their number.
func Flags(t *testing.T, command string, flags *pflag.FlagSet) (checked int) {
	t.Helper()
	flags.VisitAll(func(f *pflag.Flag) {
		name := fmt.Sprintf("%s --%s", command, f.Name)
		switch f.Value.Type() {
		case "size":
			Sizes.Check(t, name, throughFlag(f, humanize.ParseBytes))
			checked++
		case "duration", "AGE":
			Durations.Check(t, name, throughFlag(f, time.ParseDuration))
			checked++
		}
	})
	return checked
}

// throughFlag returns a function that sets a flag, and reads back what the flag prints.
func throughFlag[T any](f *pflag.Flag, readBack func(string) (T, error)) func(string) (T, error) {
	return func(text string) (zero T, err error) {
		if err := f.Value.Set(text); err != nil {
			return zero, err
		}
		return readBack(f.Value.String())
	}
}

// Files checks a program's settings file. read returns the value of key-file in a file with that text.
func Files(t *testing.T, read func(text string) (string, error)) {
	t.Helper()
	const windows = "# a comment\r\nkey-file: /k\r\n"
	wide := strings.Join(strings.Split(windows, ""), "\x00")
	table := Table[string]{Accepted: map[string]string{}, Refused: map[string]string{
		"key-fiel: /k":                    `line 1: unknown key "key-fiel"; did you mean "key-file"?`,
		"key-file: /k\nkey_file: /l":      "line 2: key-file is already set on line 1",
		"key-file: /k\n---\nkey-file: /l": "line 3: key-file is already set on line 1",
		"key-file: /k\n---\nkey-file=/l":  `line 3: expected "KEY: VALUE"`,
		"key-file: {a: b}":                "line 1: key-file: expected a plain value",
		"#\nkey-file: /\xe9t":             "line 2: ",
		"key: &a\n  more: *a":             "alias",
	}}
	for _, text := range []string{
		"key-file: /k", windows, "\ufeff" + windows, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide,
		"key_file: '/k'", "KeyFile: /k  # a comment", "key:\n  file: /k", `{"key-file": "/k"}`, "<<: {key-file: /k}",
		"---\nkey-file: /k\n---\n", "{}\n---\nkey-file: /k",
	} {
		table.Accepted[text] = "/k"
	}
	table.Check(t, "settings file", read)
}
