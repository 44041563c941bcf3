package blockd

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
)

// headroomPerBlock limits the headroom of a disk with few blocks, so that other data on a shared file system does
// not stop the repair of a small cluster. It is more than a tenth of the default policy's largest blocks.
const headroomPerBlock = 4 << 20

// headroom returns wire.DiskStatus.Headroom. It changes in large steps, since each change is sent to all clients.
func headroom(capacity, blocks uint64) uint64 {
	rounded := uint64(16)
	for rounded < blocks {
		rounded *= 4
	}
	return min(capacity/safety.HeadroomShare, rounded*headroomPerBlock)
}

// checkHeadroom fails with Kind NoSpace if the puts that were admitted reach into the headroom, or its last half.
func (s *service) checkHeadroom(half bool) error {
	space, err := s.diskDir.Space()
	if err != nil {
		return err
	}
	space = s.volume.poolSpace(s.diskDir.Backing().DataSet, space)
	s.volume.mu.Lock()
	space.Free -= min(space.Free, s.volume.pending)
	s.volume.mu.Unlock()
	share := s.volume.share(space)
	keep := headroom(share.Capacity, s.blockCount())
	if half {
		keep /= 2
	}
	if share.Free < keep {
		return eggs.E("blockd.Put", eggs.NoSpace, fmt.Sprintf(
			"%d bytes would be free, and repair leaves %d to writers", share.Free, keep))
	}
	return nil
}
