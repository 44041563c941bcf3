package safety

import (
	"fmt"

	"eggsfs/wire"
)

// CommonProtocol returns the newest protocol that all members speak, leaving out the node without if that is not 0. The
// cluster switches to that protocol. It is 0 if there is no member.
func CommonProtocol(facts *wire.Facts, without uint64) (lowest uint32) {
	first := true
	for _, n := range facts.GetNodes() {
		isLeftOut := without != 0 && n.Id == without
		if n.Removed || n.Lost || isLeftOut {
			continue
		}
		if first || n.Protocol < lowest {
			lowest = n.Protocol
		}
		first = false
	}
	return lowest
}

// RemovalWarning says that the removal of a node switches the cluster's protocol, or returns "" if it does not. The
// facts can't tell a node that holds the protocol from one of an older release.
func RemovalWarning(facts *wire.Facts, node uint64) string {
	next := CommonProtocol(facts, node)
	if next <= facts.GetProtocol() {
		return ""
	}
	return fmt.Sprintf("removing the node switches the cluster from protocol %d to %d, which rules out a rollback, "+
		"unless another node is first restarted with EGGS_HOLD_PROTOCOL=true", facts.Protocol, next)
}

// WithRemovalWarning appends the RemovalWarning, if there is one, to advice that suggests the removal of a node.
func WithRemovalWarning(advice string, facts *wire.Facts, node uint64) string {
	if warning := RemovalWarning(facts, node); warning != "" {
		return advice + "; " + warning
	}
	return advice
}
