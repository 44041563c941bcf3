package health

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/wire"
)

func TestRefusedWritesNote(t *testing.T) {
	n := &wire.NodeStatus{Refused: []*wire.RefusedWrites{{Path: []byte("/my runs"), Program: "a\nb", Count: 4}}}
	for i := range 10 {
		n.Refused = append(n.Refused, &wire.RefusedWrites{Program: fmt.Sprint(i), Count: 1})
	}
	e := &diagnosis{Nodes: []*wire.NodeStatus{n, n}}
	e.refusedWrites()
	all := strings.Join(e.Notes, "\n")
	for _, want := range []string{`8 writes by $'a\nb'`, "set '/my runs' files=changeable", "set / files", "12 more writes"} {
		if !strings.Contains(all, want) || len(e.Notes) != maxRefusalNotes+1 || len(e.Problems) > 0 {
			t.Errorf("notes %q and problems %v, want %q", e.Notes, e.Problems, want)
		}
	}
}
