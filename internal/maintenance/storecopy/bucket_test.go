package storecopy

import (
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/maintenance/storecopy/rclone"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/strictbucket"
)

// onBucket returns a site whose job runs rclone against a strict bucket. Files with the content inBlocks are piped.
// Each response ends after cutAfter bytes.
func onBucket(t *testing.T, cutAfter int) (*site, *strictbucket.Bucket) {
	bucket := &strictbucket.Bucket{}
	return onServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		bucket.ServeHTTP(&cutWriter{w, cutAfter}, r)
	})), bucket
}

// onServer returns a site whose job runs rclone against an S3 server.
func onServer(t *testing.T, handler http.Handler) *site {
	needs.Time(t)
	needs.Programs(t, "rclone")
	s, server := &site{T: t}, httptest.NewServer(handler)
	t.Cleanup(server.Close)
	t.Setenv("RCLONE_CONFIG", os.DevNull)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CA_BUNDLE", "")
	for name, value := range map[string]string{
		"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": server.URL, "ACCESS_KEY_ID": "a", "SECRET_ACCESS_KEY": "b",
	} {
		t.Setenv("RCLONE_CONFIG_STORE_"+name, value)
	}
	s.w, s.c = memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	s.newJob()
	s.job.BatchFiles, s.job.CheckpointEvery = 0, time.Hour
	s.useRclone(0)
	return s
}

func (s *site) useRclone(maxIdle time.Duration) {
	store, err := rclone.New(s.Context(), rclone.Config{
		Remote: "store:bucket/job", Temp: s.TempDir(), PipeBytes: int64(len(inBlocks)), MaxIdle: maxIdle,
	})
	require.NoError(s, err)
	s.job.Store = store
}

func TestStrictBucket(t *testing.T) {
	s, bucket := onBucket(t, math.MaxInt)
	run := func(want ...string) {
		t.Helper()
		s.must(Copy(s.Context(), s.job))
		s.expectProblems()
		var keys []string
		require.NoError(s, s.job.Store.List(s.Context(), "tree/", func(key string) error {
			keys = append(keys, strings.TrimPrefix(key, "tree/"))
			return nil
		}))
		s.expect("objects", slices.Sorted(slices.Values(keys)), want...)
	}
	s.put("", "a", "b")
	s.put(inBlocks, "x", "y", "z")
	run("a", "b", "x", "y", "z")

	bucket.Archive("job/tree/", true)
	dir, _ := s.newDir()
	_, err := Restore(s.Context(), s.job.Options, &target.Cluster{Client: s.c, Dir: dir})
	if n := bucket.Downloads("job/tree/"); !errors.Is(err, objects.ErrArchived) || n > 5 {
		t.Errorf("a restore of archived objects has made %d downloads: %v", n, err)
	}
	s.expectProblems()

	s.put("new"+inBlocks, "x")
	s.rename("a", "c")
	s.job.Resync = true
	run("b", "c", "x", "y", "z")
	if n := bucket.Downloads("job/tree/"); n > 0 {
		t.Errorf("a resync has made %d downloads", n)
	}

	bucket.Archive("job/tree/", false)
	bucket.Damage("job/tree/b")
	bucket.Damage("job/tree/y")
	s.must(Verify(s.Context(), s.job.Options))
	s.expectProblems(`b: read the object "tree/b"`, `y: read the object "tree/y"`)
	run("b", "c", "x", "y", "z")
	s.expect("restored", s.describe(s.restore()), s.describe(s.job.Root)...)
}

// cutWriter drops the rest of a response, so that the server closes the connection.
type cutWriter struct {
	http.ResponseWriter
	left int
}

func (w *cutWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p[:min(len(p), w.left)])
	w.left -= n
	return n, err
}

// A connection that was closed during a download made an intact object count as damaged.
func TestDownloadsResume(t *testing.T) {
	const cutAfter = 20_000
	s, _ := onBucket(t, cutAfter)
	content := make([]byte, 5*cutAfter)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	s.put(string(content), "f")
	s.must(Copy(s.Context(), s.job))
	s.expectRestorable()
}
