package gc

import "eggsfs/wire"

// postponesVisits reports whether shards can skip a directory until something in it is due. In a cluster with an older
// protocol, the collector visits it in every round.
func postponesVisits(f *wire.Facts) bool { return f.GetProtocol() >= wire.IdleCollectorVersion }

// placesLinks reports whether anchors follow the directories of their links. In a cluster with an older protocol they
// have the policies of their first link.
func placesLinks(f *wire.Facts) bool { return f.GetProtocol() >= wire.LinkPlacesVersion }

// retainsVersions reports whether a mount can retain a version without copying it. In a cluster with an older protocol
// nothing is thinned early.
func retainsVersions(r *wire.Routes) bool { return r.GetProtocol() >= wire.SharingVersion }

// recordsBackups reports whether the coordinator knows the newest backups. In a cluster with an older protocol,
// thinning ignores them.
func recordsBackups(r *wire.Routes) bool { return r.GetProtocol() >= wire.BackupTimesVersion }

// defersErases reports whether shards record the erases that a disk has missed. In a cluster with an older protocol, a
// file waits for all its disks.
func defersErases(r *wire.Routes) bool { return r.GetProtocol() >= wire.AbsentDiskVersion }
