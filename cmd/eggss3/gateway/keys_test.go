package gateway

import (
	"slices"
	"strings"
	"testing"
)

func TestPlaceOf(t *testing.T) {
	for key, want := range map[string]place{
		"a":         {name: "a"},
		"a/b/c":     {dirs: []string{"a", "b"}, name: "c"},
		"a/b/":      {dirs: []string{"a"}, name: "b", folder: true},
		".eggss3-x": {name: ".eggss3-x"},
		" /…/x y":   {dirs: []string{" ", "…"}, name: "x y"},
	} {
		p, err := placeOf(key)
		if err != nil || !slices.Equal(p.dirs, want.dirs) || p.name != want.name || p.folder != want.folder {
			t.Errorf("%q: %+v, %v", key, p, err)
		}
	}
	long := strings.Repeat("x", 256)
	for _, key := range []string{
		"", "/", "/a", "a//b", "a//", ".", "a/../b", "a/.", ".eggss3", ".eggss3/x", "a\x00b", long, "a/" + long,
		strings.Repeat("abc/", 256) + "d", "a/.eggss3", "a/.eggss3/users/ann",
		"a/.eggss3-019b5757-0000-7000-8000-000000000000",
	} {
		if p, err := placeOf(key); err == nil {
			t.Errorf("%.40q is a key: %+v", key, p)
		}
	}
}
