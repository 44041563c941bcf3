package storecopy

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

func (s *site) record() *Record {
	record, err := ReadRecord(s.Context(), s.store)
	require.NoError(s, err)
	return &record
}

// fillStore has the store truncate the new objects of files. It still deletes.
func (s *site) fillStore() {
	s.store.Fault = func(key string) error {
		if _, exists := s.store.Objects[key]; exists || !strings.Contains(key, "/") || strings.HasPrefix(key, manifest.Dir) {
			return nil
		}
		return errors.New("full")
	}
}

// An empty object of a failed upload was taken for the copy of a renamed file, and the real one was deleted.
func TestRemainsAreNoCopy(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("old", "f")
		s.copy()
		s.put(inBlocks, "f")
		s.copy()
		parts, err := manifest.Open(s.Context(), s.store, s.record().Manifest)
		require.NoError(s, err)
		for e, err := range parts.Entries(s.Context(), s.store) {
			require.NoError(s, err)
			s.store.Objects[e.KeyIn(manifest.Other)] = make([]byte, e.Size)
		}
		s.rename("f", "g")
		s.loseBlocks()
		s.must(Copy(s.Context(), s.job))
		s.expectProblems("g: copy kept")
		s.expectContent(s.restore(), "g", inBlocks+"f")
	})
}

// A resync without a manifest also took the remains of its own upload for an earlier copy.
func TestFailedUploadsLeaveNothing(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("text", "f")
		s.fillStore()
		s.job.Resync = true
		s.copy("f: not copied")
		s.expect("objects", append(s.store.Keys("tree/"), s.store.Keys("other/")...))
	})
}

// The status showed a fresh copy while no file got copied.
func TestFailedFilesAgeTheCopy(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("", "f", "odd.rclonelink")
		s.fillStore()
		for range 2 {
			s.copy("f: not copied", "odd.rclonelink: not copied")
			if behind := s.record().Behind; behind == nil || !behind.Always {
				s.Fatalf("before a complete copy: %+v", behind)
			}
		}
		s.store.Fault = nil
		time.Sleep(time.Second)
		s.copy()
		complete := s.record().Snapshot.Time
		s.put("new", "f")
		s.fillStore()
		for range 2 {
			time.Sleep(time.Second)
			s.copy("f: earlier copy kept")
			if r := s.record(); !r.AgesFrom().Equal(complete) || r.Behind.Always {
				s.Fatalf("got %+v, want %v", r.Behind, complete)
			}
		}
	})
}

// A file that was changed, renamed and lost between two runs lost its earlier object too.
func TestLastCopiesAreHeld(t *testing.T) {
	onSite(t, func(s *site) {
		for changes, killed := 0, true; killed; changes += seed.Sample(3, 1) {
			s.newJob()
			s.put("old ", "f", "log", `odd\`, "stays")
			s.copy()
			s.put(inBlocks, "f", "log", `odd\`)
			s.rename("f", "g")
			s.rename("log", "log.1")
			s.rename(`odd\`, "even")
			s.loseBlocks()
			s.put("new ", "log")
			s.store.KillAfter(changes)
			_, err := Copy(s.Context(), s.job)
			killed = err != nil
			s.store.Fault = nil
			problems := []string{"even: not copied", "g: not copied", "log.1: not copied"}
			s.copy(problems...)
			s.expectContent(s.restore(problems...), "log", "new log")
			var held []string
			for _, key := range s.store.Keys(heldDir) {
				if !strings.HasSuffix(key, "/files.txt") {
					held = append(held, string(s.store.Objects[key]))
				}
			}
			slices.Sort(held)
			s.expect("held", held, "old f", "old log", `old odd\`)

			s.remove("even", "g", "log.1")
			s.copy()
			s.expect("held without exceptions", s.store.Keys(heldDir))
		}
	})
}
