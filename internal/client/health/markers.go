package health

import "time"

// A marker is a named snapshot whose existence causes a warning. Jobs report through markers, since each of them may
// create snapshots, whatever its key and the cluster's protocol.
const (
	// MarkerCopyIncomplete precedes the name of a job of 'eggs store copy' that has left files out for MaxCopyAge.
	MarkerCopyIncomplete = "store-copy-incomplete."
	// MarkerCopyFailing precedes the name of a job whose last three runs have failed, or one of whose runs has hung.
	MarkerCopyFailing = "store-copy-failing."
	// MarkerCopyDamaged precedes the name of a job whose copy has failed its verification.
	MarkerCopyDamaged = "store-copy-damaged."
	// MarkerReplicaDiffers is in a mirror's replica that has failed its verification.
	MarkerReplicaDiffers = "failed-mirror-verify"
)

// MaxCopyAge is the age at which a copy in an object store is stale. A daily job may fail once.
const MaxCopyAge = 3 * 24 * time.Hour
