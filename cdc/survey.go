package cdc

import (
	"eggsfs/internal/model/retention"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// surveyPiece is how many directories one message of a survey has: some 100 KiB.
const surveyPiece = 8000

// Survey emits what Check finds, and then the parent map with its volumes. It fails only when emit does.
func Survey(r statestore.Reader, emit func(*wire.Survey) error) error {
	out := &wire.Survey{Faults: Check(r)}
	out.Epoch, out.PinnedEpochs = loadState(r).Snapshots.GetEpoch(), retention.Pinned(readCatalog(r).Snapshots)
	var err error
	volumes := hasVolumes(r)
	r.Scan([]byte{prefixParent}, []byte{prefixParent + 1}, false, func(k, v []byte) bool {
		if len(v) != 8 {
			return true // Check reports it
		}
		out.Dirs = append(out.Dirs, number(k))
		out.Owners = append(out.Owners, number(append([]byte{0}, v...)))
		if volumes {
			if volume := volumeOf(r, number(k)); volume != 0 {
				out.VolumeDirs, out.Volumes = append(out.VolumeDirs, number(k)), append(out.Volumes, volume)
			}
		}
		if len(out.Dirs) == surveyPiece {
			err = emit(out)
			out = &wire.Survey{}
		}
		return err == nil
	})
	if err == nil {
		err = emit(out)
	}
	return err
}
