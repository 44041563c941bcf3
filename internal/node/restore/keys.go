package restore

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/internal/maintenance/backup"
	"eggsfs/wire"
)

// restoredKeys decides what a restore does to keys.
type restoredKeys struct {
	backup  backup.Header
	keys    []*wire.KeyFact // client and reader keys in the backup
	beside  []backup.File   // the backups in the same directory, oldest first
	keyFile string
	keyID   string // of the cluster key in keyFile; "" if the restore makes a new key
}

// decide returns the ids of the keys to revoke, and what the operator must know.
func (r *restoredKeys) decide() (revoke map[uint64]bool, notes []string) {
	revoke = map[uint64]bool{}
	var valid, revoked []string
	for _, k := range r.keys {
		switch {
		case k.Revoked != 0:
		case r.keyID == "" || slices.ContainsFunc(r.beside, func(f backup.File) bool { return f.Revokes(k) }):
			revoke[k.Id], revoked = true, append(revoked, k.Name)
		default:
			valid = append(valid, k.Name)
		}
	}
	if r.keyID == "" {
		return revoke, []string{fmt.Sprintf("made a new cluster key at %s, as there was none: copy it to the other "+
			"nodes and to a safe place. All earlier keys are refused; "+
			"'eggs key make --role client NAME' makes others", r.keyFile)}
	}
	if len(revoked) > 0 {
		notes = append(notes, "these keys stay revoked, as a newer backup in the same folder has them so: "+
			strings.Join(revoked, ", "))
	}
	if len(valid) > 0 {
		notes = append(notes, "these keys are valid, EVEN IF THEY WERE REVOKED after the backup: "+
			strings.Join(valid, ", ")+". Revoke those again with 'eggs key revoke NAME'")
	}
	return revoke, append(notes, "client and reader keys that were made after the backup are refused", r.rotationNote())
}

// rotationNote compares the cluster key with the one that the cluster is last known to have used.
func (r *restoredKeys) rotationNote() string {
	newest := r.backup
	for _, f := range r.beside {
		if f.Cluster == newest.Cluster && f.Key != "" && f.Taken.After(newest.Taken) {
			newest = f.Header
		}
	}
	const advice = "it is valid again and keys renewed since are refused: run 'eggs key rotate'"
	if newest.Key != "" && newest.Key != r.keyID {
		return fmt.Sprintf("%s has key %s, BUT THE CLUSTER USED KEY %s on %s. If yours is the older one, %s",
			r.keyFile, r.keyID, newest.Key, newest.Taken.Local().Format(time.DateTime), advice)
	}
	return fmt.Sprintf("the cluster key is the one in %s. If a rotation had replaced it, %s", r.keyFile, advice)
}
