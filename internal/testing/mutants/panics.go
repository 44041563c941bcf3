package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Panics makes a node panic at certain names. The product must contain these bugs, rather than a test find them.
var Panics = patch.Patch{
	Name: "panics",
	Cuts: slices.Concat(
		panicAt("raftshard/apply.go", "\tm.delegates.changed = false\n", "e.Data", "bug-in-apply"),
		panicAt("raftshard/query.go", "\ta.answer.Removals = a.removals\n", "encode(a.answer)", "bug-in-query"),
		panicAt("internal/maintenance/gc/versions.go", "\tx := &expiry{history: h}\n", "edges[0].Name",
			"bug-in-collector"),
	),
}

// panicAt adds a panic before a line, if some text contains a name. It needs no import.
func panicAt(file, line, text, name string) []patch.Cut {
	return patch.Replace(file, line, `if OFF {
		const name = "`+name+`"
		for rest := string(`+text+`); len(rest) >= len(name); rest = rest[1:] {
			if rest[:len(name)] == name {
				panic("planted: " + name)
			}
		}
	}
`+line)
}
