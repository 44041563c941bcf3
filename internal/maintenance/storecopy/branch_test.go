package storecopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// recordedGets notes the keys of all downloads.
type recordedGets struct {
	objects.Store
	keys []string
}

func (r *recordedGets) Get(ctx context.Context, all []objects.Object, read func(int, io.Reader)) error {
	for _, o := range all {
		r.keys = append(r.keys, o.Key)
	}
	return r.Store.Get(ctx, all, read)
}

func (r *recordedGets) in(dir string) []string {
	return selected(r.keys, func(key string) bool { return strings.HasPrefix(key, dir) })
}

// TestRestoreOfAFolder checks that a folder comes back with what it has inherited, and that nothing else is fetched.
func TestRestoreOfAFolder(t *testing.T) {
	needs.Time(t)
	onSite(t, func(s *site) {
		ctx := s.Context()
		s.job.BatchFiles = 100
		for i := range 600 {
			name := fmt.Sprintf("%c/%03d", "az"[i%2], i)
			s.put("", name)
			require.NoError(s, s.c.SetXattr(ctx, s.at(name), "user.x", make([]byte, 3500), false, false))
		}
		s.put("x", "p/dir/f", "p/dir/sub/g", "p/dir.old/f", "p/dirt")
		s.must(s.c.Link(ctx, s.at("p/dir"), "f", s.at("p/dir/sub"), "second"))
		require.NoError(s, s.c.SetPolicy(ctx, s.at("p"), &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}, 0))
		s.copy()
		for _, s.job.Path = range []string{"p/dir", "./p/dir/", s.job.Source + "/p/dir"} {
			store := &recordedGets{Store: s.store}
			s.job.Store = store
			dir := s.restore()
			if p, err := s.c.FreshPolicies(ctx, dir); err != nil || !p.Files.Changeable {
				s.Errorf("the inherited tag is lost: %+v, %v", p.Files, err)
			}
			s.expect("restored", s.describe(dir)[1:], s.describe(s.at("p/dir"))[1:]...)
			s.expect("downloads", store.in("tree/"), "tree/p/dir/sub/g", "tree/p/dir/f")
			if read, all := store.in(manifest.Dir), s.store.Keys(manifest.Dir); len(read) >= len(all) {
				s.Errorf("%d downloads for a manifest of %d objects", len(read), len(all))
			}
		}
	})
}

// TestRestoreOfAFile checks that the target stands for the file's folder, and that a wrong path creates nothing.
func TestRestoreOfAFile(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("x", "top", "dir/f", "dir/g")
		s.copy()
		restore := func(path, dir string, wrap func(target.Target) target.Target) error {
			to := &target.Local{Path: dir}
			defer to.Close()
			s.job.Path = path
			_, err := Restore(s.Context(), s.job.Options, wrap(to))
			return err
		}
		plain := func(to target.Target) target.Target { return to }
		for path, name := range map[string]string{"top": "top", "dir/f": "f"} {
			dir := s.TempDir()
			err := restore(path, dir, func(to target.Target) target.Target { return interrupted{to} })
			if !errors.Is(err, io.ErrClosedPipe) || restore("dir/g", dir, plain) == nil {
				s.Errorf("the restore of %s was not interrupted, or another has continued it: %v", path, err)
			}
			require.NoError(s, restore(path, dir, plain))
			content, _ := os.ReadFile(dir + "/" + name)
			if all, err := os.ReadDir(dir); len(all) != 1 || string(content) != "x"+path {
				s.Errorf("%s: got %v with %q, %v", path, all, content, err)
			}
		}
		for _, path := range []string{"di", "dir/f/x", "../dir", "/dir", s.job.Source + "dir"} {
			dir := s.TempDir() + "/new"
			err := restore(path, dir, plain)
			if _, statErr := os.Stat(dir); err == nil || statErr == nil {
				s.Errorf("%s: %v, and the target is %v", path, err, statErr)
			}
		}
	})
}
