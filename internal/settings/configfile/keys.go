package configfile

import "strings"

// Keys are the names of settings, such as key-file.
type Keys []string

// Find returns the name that a key means, or "". Key_File and keyFile are key-file.
func (k Keys) Find(key string) string {
	for _, name := range k {
		if plain(name) == plain(key) {
			return name
		}
	}
	return ""
}

// Nearest returns the name of which a key is probably a misspelling, or "".
func (k Keys) Nearest(key string) string {
	best, least := "", 3
	for _, name := range k {
		limit := 2
		if len(name) <= 4 {
			limit = 1
		}
		if d := distance(plain(key), plain(name)); d <= limit && d < least {
			best, least = name, d
		}
	}
	return best
}

var separators = strings.NewReplacer("-", "", "_", "", ".", "", " ", "")

// plain returns a name in lower case and without separators, which people write differently.
func plain(name string) string { return separators.Replace(strings.ToLower(name)) }

// distance counts the letters to add, remove or change to make b of a.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		last := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := last
			if a[i] != b[j] {
				change++
			}
			last = row[j+1]
			row[j+1] = min(change, last+1, row[j]+1)
		}
	}
	return row[len(b)]
}
