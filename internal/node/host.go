package node

import (
	"os"
	"sync"

	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// hostName returns the name of this machine, or "" if it has none.
var hostName = sync.OnceValue(func() string {
	name, _ := os.Hostname() // nodes are shown by their ids then
	return name
})

// lacksHostName reports whether the facts have this node without its host name. That is so if it enrolled before the
// cluster had protocol 7.
func (n *Node) lacksHostName(facts *wire.Facts) bool {
	me := clusterfacts.Node(facts, n.id)
	return me != nil && me.Host != hostName()
}
