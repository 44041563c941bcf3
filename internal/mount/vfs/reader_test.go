package vfs

import (
	"context"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestClientPrefetches: the compiler does not check that a client's readers implement prefetcher.
func TestClientPrefetches(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	r, err := c.Open(t.Context(), memcluster.Put(t, c, eggs.Root, "f", 1))
	require.NoError(t, err)
	defer r.Close()
	if _, ok := r.(prefetcher); !ok {
		t.Errorf("%T is no prefetcher", r)
	}
}

// lastUser is a backend that records for whom a file was opened.
type lastUser struct {
	Backend
	user any
}

func (b *lastUser) OpenNoAtime(ctx context.Context, id eggs.InodeID) (client.Reader, error) {
	b.user = flow.UserOf(ctx)
	return b.Backend.OpenNoAtime(ctx, id)
}

// TestReadsBelongToOpener: changeable and write-once files are read in the turns of the user who opened them.
func TestReadsBelongToOpener(t *testing.T) {
	for _, writeOnce := range []bool{false, true} {
		runChangeable(t, func(m *testFS) {
			if writeOnce {
				m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
			}
			b, caller := &lastUser{Backend: m.backend}, Caller{UID: 1234}
			m.setBackend(b)
			h, err := m.Open(m.ctx, caller, m.appendLine("f", "text"), 0)
			m.ok(err)
			defer h.Release()
			_, _, err = h.Read(make([]byte, 4), 0)
			if err != nil || b.user != caller.UID {
				m.t.Errorf("write-once %v: read for user %v: %v", writeOnce, b.user, err)
			}
		})
	}
}
