//go:build s3

package blackbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
)

// pattern is a long body of which no two pieces are the same, and which costs little to make.
type pattern struct {
	block    [1 << 20]byte
	at, size int64
}

func newPattern(t *testing.T, size int64) *pattern {
	p := &pattern{size: size}
	_, _ = randomBytes(t, 3).Read(p.block[:])
	return p
}

// Read implements io.Reader. Each block begins with its number.
func (p *pattern) Read(b []byte) (int, error) {
	if p.at == p.size {
		return 0, io.EOF
	}
	from := p.at % int64(len(p.block))
	if from == 0 {
		copy(p.block[:], fmt.Sprintf("%16d", p.at))
	}
	n := copy(b[:min(int64(len(b)), p.size-p.at)], p.block[from:])
	p.at += int64(n)
	return n, nil
}

// equal fails unless r has the bytes of the pattern.
func equal(t *testing.T, r io.Reader, size int64) {
	t.Helper()
	want, a, b := newPattern(t, size), make([]byte, 1<<20), make([]byte, 1<<20)
	for {
		n, err := io.ReadFull(r, a)
		_, _ = io.ReadFull(want, b[:n])
		if !bytes.Equal(a[:n], b[:n]) {
			t.Fatalf("other bytes before %d", want.at)
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		require.NoError(t, err)
	}
	if want.at != size {
		t.Fatalf("%d bytes instead of %d", want.at, size)
	}
}

// TestLarge: 5 GiB in parts by S3 are the same by the mount, and the reverse, and nothing is left of them.
func TestLarge(t *testing.T) {
	const size = 5<<30 + 12345
	s := use(t)
	dir := s.bucket(t, "large")
	begin := time.Now()
	_, err := s.minio(t, s.gates[0]).Client.PutObject(t.Context(), "large", "by-s3", newPattern(t, size), size,
		minio.PutObjectOptions{PartSize: 64 << 20, NumThreads: 4, DisableContentSha256: true})
	require.NoError(t, err)
	t.Logf("put: %.0f MB/s", size/1e6/time.Since(begin).Seconds())
	f, err := os.Open(filepath.Join(dir, "by-s3"))
	require.NoError(t, err)
	defer f.Close()
	equal(t, f, size)
	require.NoError(t, f.Close())
	require.NoError(t, os.Rename(filepath.Join(dir, "by-s3"), filepath.Join(dir, "renamed")))
	begin = time.Now()
	r, _, _, err := s.minio(t, s.gates[1]).GetObject(t.Context(), "large", "renamed", minio.GetObjectOptions{})
	require.NoError(t, err)
	defer r.Close()
	equal(t, r, size)
	t.Logf("get: %.0f MB/s", size/1e6/time.Since(begin).Seconds())
	require.NoError(t, os.Remove(filepath.Join(dir, "renamed")))
	s.drop(t, "large")
}

// bodyOf is what is put to a key, so that whoever reads it knows whether it is whole.
func bodyOf(t *testing.T, key string) []byte {
	h := fnv.New64a()
	_, _ = io.WriteString(h, key)
	random := seed.Rand(t, h.Sum64())
	b := make([]byte, random.IntN(100_000))
	if random.IntN(4) == 0 {
		b = make([]byte, 5<<20+random.IntN(10<<20)) // in two or three parts
	}
	_, _ = randomBytes(t, h.Sum64()).Read(b)
	return b
}

// abortAll ends the uploads that clients have left.
func (s *system) abortAll(t *testing.T, bucket string) {
	t.Helper()
	c := s.minio(t, s.gates[0])
	all, err := c.ListMultipartUploads(t.Context(), bucket, "", "", "", "", 1000)
	require.NoError(t, err)
	t.Logf("%d uploads are not complete", len(all.Uploads))
	for _, u := range all.Uploads {
		require.NoError(t, c.AbortMultipartUpload(t.Context(), bucket, u.Key, u.UploadID))
	}
}

// restartOne kills a node or a gateway, and starts it again.
func (s *system) restartOne(t *testing.T, random *rand.Rand, node bool) {
	if node {
		n := s.Node(random.IntN(3))
		n.Kill()
		require.NoError(t, n.Start())
		require.NoError(t, n.WaitReady(t.Context()))
		return
	}
	g := s.gates[random.IntN(2)]
	g.kill()
	require.NoError(t, g.start())
}

// TestKilled: nodes and gateways are killed while clients put objects. What was acknowledged is there, and nothing is
// half there.
func TestKilled(t *testing.T) {
	s, err := start()
	require.NoError(t, err)
	defer s.close()
	dir := s.bucket(t, "killed")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	put := make(map[string]bool)
	var wg sync.WaitGroup
	for w := range 6 {
		random := seed.Rand(t, uint64(w))
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprintf("%d/%d", w, i)
				body := bodyOf(t, key)
				limit := time.Minute
				if random.IntN(4) == 0 { // this client aborts midway
					limit = time.Duration(random.IntN(200)) * time.Millisecond
				}
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				_, err := s.minio(t, s.gates[(w+i)%2]).Client.PutObject(ctx, "killed", key, bytes.NewReader(body),
					int64(len(body)), minio.PutObjectOptions{PartSize: 5 << 20})
				cancel()
				mu.Lock()
				put[key] = err == nil
				mu.Unlock()
			}
		})
	}
	random := seed.Rand(t, 6)
	finished := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(put)
	}
	kills := 0
	for ; ctx.Err() == nil; kills++ {
		next := finished() + 1 + random.IntN(20)
		wait.Until(t, "more uploads finish", func() bool { return finished() >= next || ctx.Err() != nil })
		s.restartOne(t, random, kills%3 == 0)
	}
	wg.Wait()
	found := 0
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			if d != nil && d.Name() == ".eggss3" {
				return fs.SkipDir
			}
			return err
		}
		b, err := os.ReadFile(path)
		key, _ := filepath.Rel(dir, path)
		if err == nil && !bytes.Equal(b, bodyOf(t, key)) {
			t.Errorf("%s has %d bytes that nobody put", key, len(b))
		}
		if put[key] {
			found++
		}
		delete(put, key)
		return err
	}))
	for key, acknowledged := range put {
		if acknowledged {
			t.Errorf("%s was acknowledged, and is lost", key)
		}
	}
	s.abortAll(t, "killed")
	// Of those that were just beginning there is a directory for another hour.
	left, err := filepath.Glob(filepath.Join(dir, ".eggss3", "*", "*"))
	require.NoError(t, err)
	for _, name := range left {
		if filepath.Base(name) != "attributes" {
			t.Errorf("%s is left of an upload", name)
		}
	}
	t.Logf("%d processes were killed, %d objects acknowledged; of others %d are not there", kills, found, len(put))
	if found < 20 {
		t.Error("too few objects to tell anything")
	}
}
