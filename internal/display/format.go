package display

import (
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"eggsfs/eggs"
)

// Count returns a number with its noun: 1 directory, 1,204 directories.
func Count[N ~int | ~int64 | ~uint64](n N, noun string) string {
	return english.Plural(int(n), noun, "")
}

// ShortID returns the first half of the hexadecimal id of a node or disk, which commands accept in place of the id.
func ShortID[ID ~uint64](id ID) string { return fmt.Sprintf("%08x", uint64(id)>>32) }

// Class returns the name of a storage class, as in policies.
func Class(class uint32) string {
	switch uint8(class) {
	case eggs.ClassHDD:
		return "hdd"
	case eggs.ClassFlash:
		return "flash"
	}
	return "any"
}

// Duration formats a duration as time.ParseDuration reads it, without trailing units that are zero: 24h, 1h30m.
func Duration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Age formats a duration in at most two units.
func Age(d time.Duration) string {
	hours, minutes := int(d.Hours()), int(d.Minutes())
	switch {
	case hours >= 48:
		return fmt.Sprintf("%d days", hours/24)
	case hours > 0:
		return fmt.Sprintf("%d h %d min", hours, minutes%60)
	case minutes > 0:
		return fmt.Sprintf("%d min", minutes)
	}
	return fmt.Sprintf("%d s", max(0, int(d.Seconds())))
}
