package backup

import "eggsfs/wire"

// listsKeys reports whether the coordinator answers ListKeys. A cluster with an older protocol has only the cluster
// key.
func listsKeys(f *wire.Facts) bool { return f.GetProtocol() >= wire.KeyRolesVersion }

// recordsBackups reports whether the coordinator knows PutBackup. In a cluster with an older protocol, thinning ignores
// backups.
func recordsBackups(r *wire.Routes) bool { return r.GetProtocol() >= wire.BackupTimesVersion }
