package display

import (
	"fmt"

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
