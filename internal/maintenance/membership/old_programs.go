package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// maxNamedPrograms is how many programs a refusal names.
const maxNamedPrograms = 20

// mayAdmitOldPrograms reports whether a node may be of the release before. No such node is left once the cluster has
// switched. Until then a status does not say which protocols its node speaks, so every other build counts.
func mayAdmitOldPrograms(n *wire.NodeStatus) bool {
	return n.Protocol <= wire.MinVersion && n.Version != eggs.BuildVersion
}

// checkPrograms refuses while programs are connected that an upgraded node would turn away. Only a node of the release
// before admits them.
func (v *View) checkPrograms(ctx context.Context, r *StopReport) {
	if !slices.ContainsFunc(v.status.Nodes, mayAdmitOldPrograms) {
		return
	}
	all, unanswered, err := peers.List(ctx, v.client)
	for id, failure := range unanswered {
		if v.responding[uint64(id)] != nil { // a node that is down has no clients
			err = cmp.Or(err, failure)
		}
	}
	verdict, detail := judgePrograms(all, err)
	r.add("programs", verdict, detail)
}

// judgePrograms checks a list of the connected clients. err says why it is incomplete.
func judgePrograms(all []peers.ConnectedClient, err error) (verdict Verdict, detail string) {
	var old []string
	for _, c := range all {
		if c.Protocol < wire.MinVersion {
			old = append(old, programName(c))
		}
	}
	needed := wire.ReleaseOf(wire.MinVersion)
	switch {
	case len(old) > maxNamedPrograms:
		old = append(old[:maxNamedPrograms], fmt.Sprintf("and %d more in 'eggs clients'", len(old)-maxNamedPrograms))
	case len(old) > 0:
	case errors.Is(err, eggs.Permission):
		return Unknown, "use the cluster key: no other may list the connected programs"
	case err != nil:
		return Unknown, "the connected programs could not be listed: " + err.Error()
	default:
		return OK, "all are of " + needed + " or later"
	}
	return Refused, fmt.Sprintf("an upgraded node turns these away, so replace them by %s or later first: %s",
		needed, strings.Join(old, "; "))
}

// programName says where a program runs. Most texts come from the client, so they are quoted.
func programName(c peers.ConnectedClient) string {
	name := fmt.Sprintf("%s of %s on %s", display.Quote(cmp.Or(c.Program, "a program")), wire.ReleaseOf(c.Protocol),
		display.Quote(cmp.Or(c.Host, c.Address)))
	if c.PID != 0 {
		name += fmt.Sprint(", pid ", c.PID)
	}
	if c.MountPoint != "" {
		name += ", at " + display.Quote(c.MountPoint)
	}
	return name
}
