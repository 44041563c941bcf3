package health

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"eggsfs/internal/display"
	"eggsfs/wire"
)

// maxNamedClients is how many clients a note names.
const maxNamedClients = 20

// oldMounts notes the connected mounts that are too old for the cluster's hard links. They are not a problem of the
// cluster: an upgrade waits for the state Healthy, and mounts that only read may stay.
func (e *diagnosis) oldMounts() {
	var anchors uint64
	var mounts, unidentified clientList
	for _, n := range e.Nodes {
		anchors += n.Anchors
		mounts.count += int(n.OldClients.GetMounts())
		unidentified.count += int(n.OldClients.GetUnidentified())
		for _, c := range n.OldClients.GetListed() {
			if c.Process != nil {
				mounts.names = append(mounts.names, mountName(c))
			} else {
				unidentified.names = append(unidentified.names,
					fmt.Sprintf("%s (%s)", hostOf(c), display.Quote(c.Software)))
			}
		}
	}
	if anchors == 0 {
		return
	}
	const guide = "see docs/guide/upgrade.md#hard-links"
	if mounts.count > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("the cluster has hard links, and %s too old to write through them: %s; "+
			"upgrade those that write, %s", mounts.subject("mount"), mounts, guide))
	}
	if unidentified.count > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("the cluster has hard links, and %s of release 0.1 or earlier: %s; "+
			"upgrade those that are mounts, which can lose writes through links, %s",
			unidentified.subject("client"), unidentified, guide))
	}
}

// mountName says where a mount runs. The texts come from the client, so they are quoted.
func mountName(c *wire.ClientConnection) string {
	p := c.Process
	return fmt.Sprintf("%s on %s (pid %d)", display.Quote(cmp.Or(string(p.MountPoint), "one")),
		display.Quote(cmp.Or(p.Host, hostOf(c))), p.Pid)
}

// hostOf returns a client's address without the port.
func hostOf(c *wire.ClientConnection) string {
	host, _, _ := net.SplitHostPort(c.Address)
	return cmp.Or(host, c.Address)
}

// clientList is a number of clients, and the names of some.
type clientList struct {
	count int
	names []string
}

// subject returns the beginning of a sentence, such as "2 mounts are".
func (l clientList) subject(noun string) string {
	if l.count == 1 {
		return count(1, noun) + " is"
	}
	return count(l.count, noun) + " are"
}

func (l clientList) String() string {
	if len(l.names) == 0 {
		return "'eggs status' names them if it has the cluster key"
	}
	names := slices.Sorted(slices.Values(l.names))[:min(len(l.names), maxNamedClients)]
	if more := l.count - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more in 'eggs clients'", more))
	}
	return strings.Join(names, ", ")
}
