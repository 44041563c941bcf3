package safety

import (
	"cmp"
	"time"

	"eggsfs/wire"
)

// DefaultRetireAfter outlasts a reboot or a short repair, which must not start a rebuild.
const DefaultRetireAfter = time.Hour

// RetireAfter returns how long a disk may be silent before its blocks are rebuilt; negative: no limit.
func RetireAfter(f *wire.Facts) time.Duration {
	return cmp.Or(time.Duration(f.GetRetireAfterNs()), DefaultRetireAfter)
}
