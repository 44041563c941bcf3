package storecopy

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// expectMarkers runs the job, and checks the markers that it leaves.
func (s *site) expectMarkers(want ...string) {
	s.Helper()
	s.must(Copy(s.Context(), s.job))
	all, err := s.c.NamedSnapshots(s.Context())
	require.NoError(s, err)
	var got []string
	for _, snapshot := range all {
		if !snapshot.Held {
			got = append(got, strings.TrimSuffix(snapshot.Name, s.job.Name))
		}
	}
	s.expect("markers", got, want...)
}

// A run that left files out renewed the job's snapshot, so the status never reported the copy.
func TestLastingExceptionsAreMarked(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("x", "a")
		s.expectMarkers()
		s.fillStore()
		s.put("x", "b")
		s.expectMarkers()
		record, err := ReadRecord(s.Context(), s.store)
		require.NoError(s, err)
		record.Behind.Since = record.Behind.Since.Add(-health.MaxCopyAge - time.Second)
		require.NoError(s, record.write(s.Context(), s.store))
		s.expectMarkers(health.MarkerCopyIncomplete)
		s.expectMarkers(health.MarkerCopyIncomplete)
		s.store.Fault = nil
		s.expectMarkers()
	})
}

// A failed verification left only an exit code. A later success or a resync ends its warning.
func TestFailedVerificationIsMarked(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("x", "a")
		s.copy()
		failVerification := func(key string) {
			content := s.store.Objects[key]
			delete(s.store.Objects, key)
			_, _ = Verify(s.Context(), s.job.Options)
			s.store.Objects[key] = content
			s.expectMarkers(health.MarkerCopyDamaged)
		}
		failVerification("tree/a")
		s.must(Verify(s.Context(), s.job.Options))
		s.expectMarkers()
		failVerification(s.store.Keys(manifest.Dir)[0])
		s.job.Resync = true
		s.expectMarkers()
	})
}

// A run had failed while an empty directory stood in for the source. Its warning outlived that directory.
func TestMarkerOfARemovedSourceEnds(t *testing.T) {
	onSite(t, func(s *site) {
		name := s.job.Source[1:]
		require.NoError(s, s.job.MarkFailing(s.Context(), true))
		require.NoError(s, s.c.Rmdir(s.Context(), eggs.Root, name))
		s.job.Root = memcluster.Mkdir(s, s.c, eggs.Root, name)
		require.NoError(s, s.job.MarkFailing(s.Context(), false))
		s.expectMarkers()
	})
}
