package display

import (
	"regexp"
	"strings"

	"eggsfs/eggs"
)

// Hosts are the host names of nodes, as far as they are known.
type Hosts map[eggs.NodeID]string

// nodeInText matches a node's id or its prefix in a sentence, and a parenthesis that follows it.
var nodeInText = regexp.MustCompile(`\bnode ([0-9a-f]{8,16})\b( \()?`)

// Annotate adds the host name to each node that a sentence names: "node 1a2b3c4d (db1) is lost".
func (h Hosts) Annotate(text string) string {
	return nodeInText.ReplaceAllStringFunc(text, func(match string) string {
		m := nodeInText.FindStringSubmatch(match)
		for id, host := range h {
			switch {
			case !strings.HasPrefix(id.String(), m[1]):
			case m[2] != "":
				return match + Quote(host) + ", "
			default:
				return match + " (" + Quote(host) + ")"
			}
		}
		return match
	})
}

// Cell returns a name for a table, or "-" if it is empty.
func Cell(name string) string {
	if name == "" {
		return "-"
	}
	return Quote(name)
}
