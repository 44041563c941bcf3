package backup

import "eggsfs/wire"

// listsKeys reports whether the coordinator answers ListKeys. A cluster with an older protocol has only the cluster
// key.
func listsKeys(f *wire.Facts) bool { return f.GetProtocol() >= wire.KeyRolesVersion }
