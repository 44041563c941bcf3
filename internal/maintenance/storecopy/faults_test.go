package storecopy

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/strictbucket"
)

var errUnknown = errors.New("unknown")

// failWrites has the store fail the writes of some keys. It still deletes their remains.
func (s *site) failWrites(failures map[string]error) {
	s.store.Fault = func(key string) error {
		if _, isRemains := s.store.Objects[key]; isRemains {
			return nil
		}
		return failures[key]
	}
}

// Any error that was not known counted as a refusal of the name. The file went to other/, and left tree/ for good.
func TestOnlyARefusedNameLeavesTheTree(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("old", "f")
		s.copy()
		s.put("new", "f", "dir/f")
		s.failWrites(map[string]error{
			"next/f": errUnknown, "tree/dir/f": objects.ErrPassing, "next/dir/f": objects.ErrPassing,
		})
		s.copy("dir/f: not copied", "f: earlier copy kept")
		s.expect("objects", append(s.store.Keys("tree/"), s.store.Keys("other/")...), "tree/f")
		for range 2 { // a proxy may answer 403 to one name for good
			s.copy("dir/f: copy kept", "f: earlier copy kept")
			s.expect("objects", s.store.Keys("tree/"), "tree/f")
		}
		s.store.Fault = nil
		s.copy()
		s.expect("objects", append(s.store.Keys("tree/"), s.store.Keys("other/")...), "tree/dir/f", "tree/f")

		s.put("newer", "f")
		s.store.Fault = func(key string) error { return map[string]error{"tree/f": errUnknown}[key] }
		for range 3 {
			if _, err := Copy(s.Context(), s.job); err == nil {
				s.Fatal("a run has succeeded without its move")
			}
			s.expect("other/", s.store.Keys("other/"))
		}
		s.store.Fault = nil
		s.copy()
		s.expect("tree/f", []string{string(s.store.Objects["tree/f"])}, "newerf")
	})
}

// A store may refuse a name in words that are not known. The file is then safe in other/, and each run tries its path.
func TestUnknownRefusalIsAnException(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("", "bad", "odd")
		s.failWrites(map[string]error{
			"tree/bad": objects.BadName("tree/bad"), "tree/odd": errUnknown, "next/odd": errUnknown,
		})
		for range 2 {
			s.copy("odd: copy kept")
			s.expect("objects", s.store.Keys("tree/"))
			s.expectRestorable()
		}
		s.store.Fault = nil
		s.copy()
		s.expect("objects", s.store.Keys("tree/"), "tree/odd")
	})
}

// A lasting refusal in unknown words failed every run, and no flag got past it.
func TestResyncSettlesUnknownRefusals(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("old", "moved", "odd")
		s.failWrites(map[string]error{"tree/odd": errUnknown, "next/odd": errUnknown})
		s.copy("odd: copy kept")
		before := s.store.Keys("other/")
		s.copy("odd: copy kept")
		s.expect("other/ after a further try", s.store.Keys("other/"), before...)
		s.expectRestorable()

		s.put("new", "moved")
		refusesOdd := s.store.Fault
		s.store.Fault = func(key string) error {
			return cmp.Or(refusesOdd(key), map[string]error{"tree/moved": errUnknown}[key])
		}
		if _, err := Copy(s.Context(), s.job); err == nil {
			s.Fatal("a run has succeeded without its move")
		}
		s.job.Resync = true
		s.copy("odd: copy kept") // by the failed run, which it finishes first
		s.job.Resync = false
		s.copy()
		s.expectRestorable()
		s.put("newer", "odd")
		s.copy()
		s.expectRestorable()
	})
}

// Release 0.9 has left files in other/ after a failed upload, and earlier versions in tree/ after a failed move.
func TestResyncPutsFilesBack(t *testing.T) {
	onSite(t, func(s *site) {
		for _, noMD5 := range []bool{false, true} {
			s.newJob()
			s.store.NoMD5 = noMD5
			s.put("old", "moved", "uploaded")
			s.copy()
			s.put("new", "moved", "uploaded", `odd\`)
			s.store.Fault = func(key string) error {
				if _, isRemains := s.store.Objects[key]; key == "tree/moved" || key == "next/uploaded" && !isRemains {
					return objects.BadName(key)
				}
				return nil
			}
			s.copy()
			s.job.Resync = true
			s.expect("uploads of refused names", s.copy(), "next/moved", "next/uploaded")
			s.store.Objects["tree/moved"] = []byte("oldmoved")
			s.store.Fault = nil
			s.expect("uploads", s.copy(), "next/moved", "next/uploaded")
			got := []string{string(s.store.Objects["tree/moved"]), string(s.store.Objects["tree/uploaded"])}
			s.expect("tree/", got, "newmoved", "newuploaded")
			s.expectRestorable()
		}
	})
}

// outage is what goes wrong in a store during one run.
type outage struct {
	operation string // a method, or COPY
	dirs      string // the requests for other keys succeed
	oneIn     uint32 // of the keys fails, however often it is tried
	salt      uint32
	status    int // 0: the request stalls
	code      string
	applied   bool // the store does the work before it fails
}

func randomOutage(rng *rand.Rand, operation string) *outage {
	answers := []outage{
		{status: 400, code: "Unheard"},
		{status: 403, code: "RequestTimeTooSkewed"},
		{status: 403, code: "ExpiredToken"},
		{status: 405, code: "MethodNotAllowed"},
		{status: 409, code: "OperationAborted"},
		{status: 500, code: "InternalError"},
		{status: 501, code: "NotImplemented"},
		{status: 520},
	}
	o := answers[rng.IntN(len(answers))]
	o.operation, o.salt = operation, rng.Uint32()
	o.dirs = []string{"tree", "tree next", "tree next", "tree next other manifest"}[rng.IntN(4)]
	o.oneIn, o.applied = 1+rng.Uint32N(3), rng.IntN(4) == 0
	return &o
}

func (o *outage) hits(r *http.Request) bool {
	operation := r.Method
	if r.Header.Get("X-Amz-Copy-Source") != "" {
		operation = "COPY"
	}
	_, key, _ := strings.Cut(r.URL.Path+r.URL.Query().Get("prefix"), "job/") // a listing has a prefix
	dir, _, _ := strings.Cut(key, "/")
	chosen := crc32.Update(o.salt, crc32.IEEETable, []byte(key))%o.oneIn == 0
	return operation == o.operation && slices.Contains(strings.Fields(o.dirs), dir) && chosen
}

// failingBucket is a bucket with outages.
type failingBucket struct {
	strictbucket.Bucket
	outages atomic.Pointer[[]*outage]
	hits    atomic.Int64
}

// muted drops a response.
type muted struct{}

func (muted) Header() http.Header         { return http.Header{} }
func (muted) Write(p []byte) (int, error) { return len(p), nil }
func (muted) WriteHeader(int)             {}

func (b *failingBucket) set(all ...*outage) { b.outages.Store(&all) }

func (b *failingBucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for _, o := range *b.outages.Load() {
		if !o.hits(r) {
			continue
		}
		b.hits.Add(1)
		if o.applied {
			b.Bucket.ServeHTTP(muted{}, r)
		}
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice a closed connection
		if o.status == 0 {
			<-r.Context().Done()
			return
		}
		w.WriteHeader(o.status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>injected</Message></Error>", o.code)
		return
	}
	b.Bucket.ServeHTTP(w, r)
}

func onFailingBucket(t *testing.T) (*site, *failingBucket) {
	bucket := &failingBucket{}
	bucket.NeverBusy = true
	bucket.set()
	return onServer(t, bucket), bucket
}

// keysIn returns the sorted names of the objects in a place.
func (s *site) keysIn(place manifest.Place) (names []string) {
	require.NoError(s, s.job.Store.List(s.Context(), place.Dir(), func(key string) error {
		names = append(names, strings.TrimPrefix(key, place.Dir()))
		return nil
	}))
	slices.Sort(names)
	return names
}

// expectTree compares tree/ with the contents of files, by their paths.
func (s *site) expectTree(files map[string]string) {
	s.Helper()
	paths := slices.Sorted(maps.Keys(files))
	s.expect("tree/", s.keysIn(manifest.Tree), paths...)
	s.expect("other/", s.keysIn(manifest.Other))
	wanted := make([]objects.Object, len(paths))
	for i, p := range paths {
		wanted[i].Key = manifest.Tree.Dir() + p
	}
	require.NoError(s, s.job.Store.Get(s.Context(), wanted, func(i int, r io.Reader) {
		if got, err := io.ReadAll(r); err != nil || string(got) != files[paths[i]] {
			s.Errorf("tree/%s has the wrong content: %v", paths[i], err)
		}
	}))
}

// A store that refuses server-side copies stopped the job at its first replaced file.
func TestRefusedCopiesBecomeUploads(t *testing.T) {
	s, bucket := onFailingBucket(t)
	s.put("old", "small", "large")
	s.must(Copy(s.Context(), s.job))
	s.put("new", "small")
	s.put(inBlocks, "large")
	bucket.set(&outage{operation: "COPY", dirs: "tree", oneIn: 1, status: 403, code: "AccessDenied"})
	s.must(Copy(s.Context(), s.job))
	s.expectProblems()
	s.expectTree(map[string]string{"small": "newsmall", "large": inBlocks + "large"})
}

// TestStoreFailsAtRandom runs the job against a store that answers with errors, stalls, and lacks operations. Each run
// must end, and no file may leave tree/. Two runs after the store works again, tree/ must equal the source.
func TestStoreFailsAtRandom(t *testing.T) {
	for n := range seed.Runs(t, 1) {
		t.Run(fmt.Sprint(n), func(t *testing.T) { failAtRandom(t, rand.New(rand.NewPCG(n, 0))) })
	}
}

func failAtRandom(t *testing.T, rng *rand.Rand) {
	s, bucket := onFailingBucket(t)
	files := map[string]string{}
	change := func(version int) {
		for i := range 24 {
			name, content := fmt.Sprintf("d%d/f%d", i%2, i), fmt.Sprint(version)
			if i == 0 {
				content += inBlocks
			}
			_, exists := files[name]
			switch choice := rng.IntN(5); {
			case choice == 0 && exists:
				s.remove(name)
				delete(files, name)
			case choice < 4:
				s.put(content, name)
				files[name] = content + name
			}
		}
	}
	change(0)
	s.must(Copy(s.Context(), s.job))
	healthy, kept := s.job.Store, slices.Collect(maps.Keys(files))

	s.Setenv("RCLONE_LOW_LEVEL_RETRIES", "1")
	s.useRclone(2 * time.Second)
	impatient := s.job.Store
	operations := []string{"PUT", "COPY", "HEAD", "DELETE", "POST", "GET"}
	stallsIn, hits := rng.IntN(4), int64(0)
	for round, i := range rng.Perm(4) {
		change(round + 1)
		all := []*outage{randomOutage(rng, operations[i]), randomOutage(rng, operations[rng.IntN(len(operations))])}
		if round == stallsIn {
			all[0].status = 0
		}
		// A busy machine may make any rclone look hung, so only a run that can hang has the short limit.
		if slices.ContainsFunc(all, func(o *outage) bool { return o.status == 0 || o.operation == "HEAD" }) {
			s.job.Store = impatient
		}
		bucket.set(all...)
		_, err := Copy(s.Context(), s.job)
		s.Logf("with %+v and %+v, %d requests have failed: %v", *all[0], *all[1], bucket.hits.Load()-hits, err)
		hits = bucket.hits.Load()
		bucket.set()
		s.job.Store = healthy
		kept = selected(kept, func(name string) bool { return files[name] != "" })
		inTree := s.keysIn(manifest.Tree)
		s.expect("the files that have left tree/", selected(kept, func(name string) bool {
			return !slices.Contains(inTree, name)
		}))
	}

	if hits == 0 {
		s.Error("no request has failed")
	}
	for range 2 {
		s.problems = nil
		s.must(Copy(s.Context(), s.job))
	}
	s.expectProblems()
	s.expectTree(files)
}
