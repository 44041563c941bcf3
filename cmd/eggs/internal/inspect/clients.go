package inspect

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

type UnansweredNode struct {
	ID    string `json:"id"`
	Host  string `json:"host,omitempty"`
	Error string `json:"error"`
}

// ProcessCell names the program of a client, and its pid if that is known.
func ProcessCell(program string, pid uint32) string {
	if pid == 0 {
		return display.Cell(program)
	}
	return fmt.Sprintf("%s[%d]", display.Cell(program), pid)
}

// RegisteredClient returns the one client whose id begins with prefix.
func RegisteredClient(all []*wire.Registration, prefix string) (client.ClientID, error) {
	if prefix == "" {
		return 0, cli.Usage(errors.New(`an empty client id: "eggs locks" lists the ids`))
	}
	var found []client.ClientID
	for _, x := range all {
		id := client.ClientID(x.GetId().GetClient())
		if strings.HasPrefix(id.String(), strings.ToLower(prefix)) && !slices.Contains(found, id) {
			found = append(found, id)
		}
	}
	switch len(found) {
	case 0:
		return 0, fmt.Errorf(`client %s: %w, or holds nothing: see "eggs locks"`, cli.Quoted(prefix), eggs.NotExist)
	case 1:
		return found[0], nil
	}
	return 0, cli.Usage(fmt.Errorf("client %s is ambiguous: it may be any of %v", cli.Quoted(prefix), found))
}
