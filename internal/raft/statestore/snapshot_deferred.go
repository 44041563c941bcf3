package statestore

import (
	"github.com/hashicorp/raft"
)

// DeferredSnapshot is a group's state as of when it is sent.
//
// raft opens a snapshot, and then waits for the peer and for a free place to send it, for minutes when there
// are many. By then the log may begin after the snapshot's index, and the peer would need the next snapshot.
type DeferredSnapshot struct {
	g    *Group
	meta *raft.SnapshotMeta // shared with raft, which reads its index when the peer has loaded the snapshot
	r    *snapshotStream    // nil before Begin
}

// DeferSnapshots makes Open return a *DeferredSnapshot. The transport must call its Begin before it reads.
func (g *Group) DeferSnapshots() { g.deferSnapshots = true }

// Begin takes the state as of now, and returns what it is of. The caller must not change the result.
func (s *DeferredSnapshot) Begin() (*raft.SnapshotMeta, error) {
	if err := s.open(true); err != nil {
		return nil, err
	}
	return s.meta, nil
}

// BeginUnsized is Begin without a first pass over all keys, so the result has no size. The receiver must use Stage.
func (s *DeferredSnapshot) BeginUnsized() (*raft.SnapshotMeta, error) {
	if err := s.open(false); err != nil {
		return nil, err
	}
	return s.meta, nil
}

func (s *DeferredSnapshot) open(sized bool) error {
	s.g.views.RLock()
	v := s.g.store.newView(s.g.id)
	s.g.views.RUnlock()
	m, err := s.g.store.readMetaFrom(v.src, s.g.id)
	if err == nil {
		s.r, err = newSnapshotStream(v, s.g.id, m, sized)
	}
	if err != nil {
		v.Close()
		return err
	}
	*s.meta = *m.snapshot(snapshotLive, s.r.size)
	return nil
}

// Read reads the stream: io.Reader.
func (s *DeferredSnapshot) Read(p []byte) (int, error) { return s.r.Read(p) }

// Close releases the state.
func (s *DeferredSnapshot) Close() error {
	if s.r == nil {
		return nil
	}
	return s.r.Close()
}
