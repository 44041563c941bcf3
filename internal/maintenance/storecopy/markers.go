package storecopy

import (
	"context"

	"eggsfs/client"
	"eggsfs/internal/client/health"
)

// markerLife frees the markers of a job that has stopped. By then the status reports the copy as stale.
const markerLife = 2 * health.MaxCopyAge

// updateMarkers tells the cluster's status what is wrong with the copy after a finished run.
func (r *run) updateMarkers(ctx context.Context) error {
	behind := r.record.Snapshot.DataTime().Sub(r.record.AgesFrom())
	if err := r.setMarker(ctx, health.MarkerCopyIncomplete, behind > health.MaxCopyAge); err != nil {
		return err
	}
	rejected, err := readRejections(ctx, r.Store)
	if err != nil {
		return err
	}
	return r.setMarker(ctx, health.MarkerCopyDamaged, len(rejected) > 0)
}

// MarkFailing begins or ends the status's warning that the job's runs fail or hang.
func (r *Job) MarkFailing(ctx context.Context, failing bool) error {
	return r.setMarker(ctx, health.MarkerCopyFailing, failing)
}

// setMarker creates or removes a marker. It replaces one that is still wanted, so that it retains no old files.
func (r *Job) setMarker(ctx context.Context, prefix string, wanted bool) error {
	name := prefix + r.Name
	all, err := r.findSnapshots(ctx, func(found string) bool { return found == name })
	for _, s := range all {
		if err == nil {
			err = r.Cluster.RemoveRoutineSnapshot(ctx, s)
		}
	}
	if err == nil && wanted {
		_, err = r.Cluster.MakeSnapshot(ctx, r.Root, name, client.SnapshotOptions{ExpireAfter: markerLife})
	}
	return err
}
