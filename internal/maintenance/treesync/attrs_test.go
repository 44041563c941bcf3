package treesync

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/atime"
	"eggsfs/internal/testing/require"
)

// A snapshot has no reads. A restore used to set its access times, after which a purge took files that were in use.
func TestRestoredFilesDoNotLookUnread(t *testing.T) {
	onSite(t, func(s *site) {
		ctx := s.Context()
		stat := func(name string) client.Attr {
			a, err := s.c.Walk(ctx, "/t/"+name)
			require.NoError(s, err)
			return a
		}
		for _, name := range []string{"deleted", "chmod", "untouched"} {
			s.put(s.root, name, "content", plain)
		}
		_, err := s.c.Symlink(ctx, s.root, "symlink", "deleted", plain)
		require.NoError(s, err)
		wantUnread := map[string]bool{"deleted": false, "chmod": false, "symlink": false, "untouched": true}
		for name := range wantUnread {
			_, err = s.c.SetAttr(ctx, stat(name).ID, client.SetAttr{Atime: new(eggs.Time(77))})
			require.NoError(s, err)
		}
		old := s.snapshot()
		require.NoError(s, s.c.Unlink(ctx, s.root, "deleted", 0))
		require.NoError(s, s.c.Unlink(ctx, s.root, "symlink", 0))
		_, err = s.c.SetAttr(ctx, stat("chmod").ID, client.SetAttr{Mode: new(uint32(0o400)), AtimeNow: true})
		require.NoError(s, err)
		_, failures := s.restore(old)
		s.expect("failures", failures)
		for name, want := range wantUnread {
			if at := stat(name).Atime; atime.Due(at, eggs.TimeOf(time.Now())) != want {
				s.Errorf("%s has the access time %v; want it to look unread: %t", name, at, want)
			}
		}
	})
}
