package blockd

import (
	"slices"
	"testing"
	"time"

	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
)

// TestArrivalIsReported: behind a relay, which acknowledges early, a disk that received slowly seemed silent. It sends a
// frame for each second in which payload arrives, and none in a pause.
func TestArrivalIsReported(t *testing.T) {
	const pages = 8
	for accepts, want := range map[bool]int{true: pages, false: 0} {
		bubble.Run(t, func(t *testing.T) {
			r := newBubbleRig(t, 1)
			p, data := r.dial(), pattern(1, pages*pageSize)
			cert := certFor(r.disk(0).id, 1, data)
			req := putRequest(onWire(cert, p.keys.WriteMAC(cert)))
			req.AcceptsQueued = accepts
			require.NoError(t, p.send(req, sumsOf(data)))
			time.Sleep(queuedEvery / 2)
			for page := range slices.Chunk(data, pageSize) {
				time.Sleep(3 * queuedEvery)
				_, err := p.nc.Write(page)
				require.NoError(t, err)
			}
			frames := 0
			reply, err := p.receive()
			for ; reply.GetQueued() && reply.Bytes > 0; frames++ {
				reply, err = p.receive()
			}
			if frames != want || reply.GetProof() == nil {
				t.Errorf("%d frames, want %d; then %v, %v", frames, want, reply, err)
			}
		})
	}
}
