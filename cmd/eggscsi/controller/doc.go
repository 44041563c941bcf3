// Package controller is the CSI controller service. It creates, expands, clones and deletes volumes, and keeps the key
// of each in a Secret.
//
// # Records
//
// The volume with the id NAME is the EggsFS volume DIR/NAME. Its key and its Secret are called NAME too. The file
// DIR/NAME.json, which that key cannot reach, records the request and the state (format 1):
//
//	creating  the record is written first, so everything else of the volume can be found from it
//	ready     the volume may be in use, and only DeleteVolume removes it
//	deleting  the record is removed last
//
// Each step looks at what exists before it acts, so any sequence can be interrupted and repeated. The controller
// touches no directory that has no record.
//
// # Locks
//
// Two controllers may run at once, as when the host of an old pod is partitioned. Each changes a volume only while it
// has a file lock on DIR/NAME. It stops when the cluster has not confirmed its locks for 20 s, and another controller
// can take them after 30 s. Until then calls for these volumes fail with ABORTED, also if the holder has crashed.
//
// # Calls
//
// Creating and deleting may outlast a call. They then continue in the background, and the call fails with ABORTED. A
// call succeeds only when its work is complete. At its start the controller resumes all unfinished records.
//
// The provisioner stops repeating CreateVolume after most error codes, and never calls DeleteVolume for a volume that
// it has not got. So CreateVolume returns such a code only after it has removed everything again.
package controller
