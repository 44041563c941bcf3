package storecopy

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/testing/needs"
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
	needs.Time(t)
	onSite(t, func(s *site) {
		for changes, killed := 0, true; killed; changes += seed.Sample(t, 3, 1) {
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

// A file that was changed and renamed lost its only object when its upload failed.
func TestFailedUploadKeepsTheLastCopy(t *testing.T) {
	onSite(t, func(s *site) {
		for _, full := range []bool{false, true} {
			s.newJob()
			s.put("old ", "f")
			s.copy()
			s.put("new ", "f")
			s.rename("f", "g")
			s.fillStore()
			if refuse := s.store.Fault; !full {
				s.store.Fault = func(key string) error {
					if strings.HasPrefix(key, heldDir) {
						return nil
					}
					return refuse(key)
				}
			}
			for _, s.job.Resync = range []bool{false, false, true} {
				if !full {
					s.copy("g: not copied")
				} else if _, err := Copy(s.Context(), s.job); !errors.As(err, new(Refusal)) {
					s.Fatalf("in a full store: %v", err)
				}
				isCopy := func(key string) bool { return string(s.store.Objects[key]) == "old f" }
				if !slices.ContainsFunc(s.store.Keys(""), isCopy) {
					s.Fatalf("the last copy is not among %q", s.store.Keys(""))
				}
			}
			s.job.DropLastCopies = true
			s.copy("g: not copied")
			s.expect("objects", s.store.Keys("tree/"))
			s.store.Fault, s.job.Resync = nil, false
			s.copy()
			s.expect("objects", append(s.store.Keys(heldDir), s.store.Keys("tree/")...), "tree/g")
		}
	})
}

// A store without room for a renamed file failed every run, even after the file was deleted.
func TestStuckRunGivesWay(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("old", "changed", "large")
		s.copy()
		before := s.describe(s.job.Root)
		s.put("new", "added", "brief", "changed")
		s.rename("large", "renamed")
		s.store.Fault = func(key string) error {
			if _, exists := s.store.Objects[key]; !exists && (key == "tree/renamed" || strings.HasPrefix(key, "other/")) {
				return errors.New("full")
			}
			return nil
		}
		for range 3 {
			if _, err := Copy(s.Context(), s.job); err == nil {
				s.Fatal("the run has succeeded")
			}
			s.expect("restored", s.describe(s.restore()), before...)
		}
		if left, err := s.c.NamedSnapshots(s.Context(), s.job.Root); len(left) != 2 {
			s.Fatalf("the snapshots are %v, %v", left, err)
		}
		s.remove("renamed", "brief")
		s.put("NEW", "changed")
		if uploads := s.copy(); slices.Contains(uploads, "tree/added") {
			s.Errorf("it has uploaded %q", uploads)
		}
		s.expect("objects", s.store.Keys("tree/"), "tree/added", "tree/changed")
		s.expectRestorable()
	})
}
