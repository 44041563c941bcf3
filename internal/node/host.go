package node

import (
	"os"
	"sync"
)

// hostName returns the name of this machine, or "" if it has none.
var hostName = sync.OnceValue(func() string {
	name, _ := os.Hostname() // nodes are shown by their ids then
	return name
})
