package health

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"

	"eggsfs/internal/display"
)

// maxRefusalNotes is how many pairs of a directory and a program get a note each.
const maxRefusalNotes = 5

// refusedWrites notes the programs that have tried to change write-once files, since many ignore the error.
func (e *diagnosis) refusedWrites() {
	type key struct{ dir, program string }
	counts, unnamed := map[key]int{}, 0
	for _, n := range e.Nodes {
		for _, r := range n.Refused {
			if r.Dir == 0 && r.Path == nil && r.Program == "" { // see Public
				unnamed += int(r.Count)
			} else {
				counts[key{path.Join("/", string(r.Path)), r.Program}] += int(r.Count)
			}
		}
	}
	if unnamed > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("mounts have refused %s to write-once files, and some programs ignore "+
			"that error; 'eggs status' names them", count(unnamed, "write")))
	}
	keys := slices.SortedFunc(maps.Keys(counts), func(a, b key) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a.dir, b.dir), cmp.Compare(a.program, b.program))
	})
	rest := 0
	for i, k := range keys {
		if i >= maxRefusalNotes {
			rest += counts[k]
			continue
		}
		program := "a program"
		if k.program != "" {
			program = display.Quote(k.program)
		}
		e.Notes = append(e.Notes, fmt.Sprintf("mounts have refused %s by %s in the write-once directory %s, and some "+
			"programs ignore that error; to allow such writes: eggs policy set %s files=changeable",
			count(counts[k], "write"), program, display.Quote(k.dir), display.ShellWord(k.dir)))
	}
	if rest > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("mounts have refused %s to write-once files: see their logs",
			count(rest, "more write")))
	}
}
