package gateway

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"eggsfs/client"
	"eggsfs/internal/testing/require"
)

// TestListVersionsWhilePruning: a program that deletes only noncurrent versions gets each version once.
func TestListVersionsWhilePruning(t *testing.T) {
	for name, prepare := range map[string]func(*store){
		"plain": func(s *store) {
			for range 4 {
				s.putVersion("a", "x")
			}
		},
		"restored": func(s *store) {
			for range 4 {
				s.putVersion("a", "x")
			}
			s.restoreOldest("a")
		},
		"moved": func(s *store) {
			s.putVersion("staged/a", "older")
			for range 3 {
				s.putVersion("moved/a", "newer")
			}
			s.mustDelete("moved/a", "")
			s.renameOnMount("staged", "moved")
		},
	} {
		s := versioned(t)
		prepare(s)
		s.putVersion("z", "x")
		seen := map[string]int{}
		in := &s3.ListObjectVersionsInput{Bucket: new("bkt"), MaxKeys: new(int32(2))}
		for more, pages := true, 0; more && pages < 20; pages++ {
			page, err := s.ListObjectVersions(s.ctx, in)
			require.NoError(t, err)
			for _, v := range page.Versions {
				if seen[*v.Key+" "+*v.VersionId]++; !*v.IsLatest {
					s.mustDelete(*v.Key, *v.VersionId)
				}
			}
			in.KeyMarker, in.VersionIdMarker, more = page.NextKeyMarker, page.NextVersionIdMarker, *page.IsTruncated
		}
		for v, n := range seen {
			if n != 1 {
				t.Errorf("%s: %s was listed %d times", name, v, n)
			}
		}
	}
}

func (s *store) restoreOldest(key string) {
	s.Helper()
	all := s.versionsNow(key)
	v := all[len(all)-1]
	old := client.Version{Name: key, Target: v.Target, From: v.Time, Owned: true}
	require.NoError(s, s.c.Undelete(bg, s.bucket, old, key, true))
}
