package plugin

import (
	"strings"
	"testing"

	"eggsfs/internal/settings/units"
	"eggsfs/internal/testing/spellings"
)

// TestSpellings: mount options accept the common notation, and pass it on to eggsfuse.
func TestSpellings(t *testing.T) {
	spellings.Sizes.InList().Check(t, "cache_size", throughOption("cache_size", units.ParseSize))
	for _, name := range []string{"timeout", "dir_timeout", "file_timeout", "negative_timeout"} {
		spellings.Durations.InList().Check(t, name, throughOption(name, units.ParseDuration))
	}
}

// throughOption returns a function that gives the value that eggsfuse would read, and the driver's own error.
func throughOption[T any](name string, parse func(string) (T, error)) func(string) (T, error) {
	return func(text string) (T, error) {
		options, err := parseOptions([]string{name + "=" + text})
		value, _ := parse(strings.TrimPrefix(options[name], name+"="))
		return value, err
	}
}
