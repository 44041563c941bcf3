package writelease

import (
	"testing"

	"eggsfs/internal/testing/seed"
)

// TestRightsAgainstBytes compares the ranges with a mode for each byte, through random grants and recalls.
func TestRightsAgainstBytes(t *testing.T) {
	const size = 24
	var rights Rights
	var bytes [size]Mode
	rnd := seed.Rand(t, 0)
	for range 20_000 {
		q := Request{Mode: []Mode{Read, Write}[rnd.IntN(2)], Start: rnd.Int64N(size)}
		q.End = q.Start + 1 + rnd.Int64N(size-q.Start)
		covers, conflicts, grants := true, false, rnd.IntN(2) == 0
		for i := q.Start; i < q.End; i++ {
			covers = covers && bytes[i] >= q.Mode
			conflicts = conflicts || bytes[i] != None && max(bytes[i], q.Mode) == Write
			if grants {
				bytes[i] = max(bytes[i], q.Mode)
			} else {
				bytes[i] = min(bytes[i], Write-q.Mode)
			}
		}
		if rights.Covers(q) != covers || rights.Conflicts(q) != conflicts || rights.Excludes(q.Rights()) != conflicts {
			t.Fatalf("%+v and %+v: want covers %v, conflicts %v", rights, q, covers, conflicts)
		}
		more, less := rights.With(q.Rights()), rights.Yielding(q, 0)
		if !more.Valid() || !less.Valid() || !more.Includes(rights) || !rights.Includes(less) {
			t.Fatalf("%+v and %+v give %+v and %+v", rights, q, more, less)
		}
		if rights = less; grants {
			rights = RightsOf(more.Wire())
		}
	}
}

// TestSharedModes: appenders and replacements share a file only with their own kind.
func TestSharedModes(t *testing.T) {
	for _, held := range []Mode{Append, Replace} {
		rights := All.Yielding(Whole(held), 0)
		for _, asked := range []Mode{Read, Write, Append, Replace, Follow} {
			q := Whole(asked)
			if rights.Conflicts(q) != (asked != held) || rights.Covers(q) != (asked == held) || !All.Conflicts(q) {
				t.Errorf("%v is held, and %v asked for: conflicts %v", held, asked, rights.Conflicts(q))
			}
		}
	}
}
