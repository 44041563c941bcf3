//go:build s3

package blackbox

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
)

// sharer writes, renames and removes its own files, through S3 and mounts, in directories that others use too.
type sharer struct {
	t       *testing.T
	s       *system
	random  *rand.Rand
	mounts  []string
	bucket  string
	number  int
	acked   *atomic.Int64
	present map[string]string // by key: the key under which it was written
	removed []string
	puts    []minio.UploadInfo
}

// key returns a new key. Its directory is in use for a second, and often empty in that time.
func (x *sharer) key(i int) string {
	return fmt.Sprintf("%d/%d/%d-%d", time.Now().Unix(), x.random.IntN(3), x.number, i)
}

func (x *sharer) gateway() *minio.Client { return x.s.minio(x.t, x.s.gates[x.random.IntN(2)]).Client }

func (x *sharer) path(key string) string {
	return filepath.Join(x.mounts[x.random.IntN(len(x.mounts))], x.bucket, key)
}

func (x *sharer) write(key string) error {
	body := bodyOf(x.t, key)
	if path := x.path(key); x.random.IntN(2) == 0 {
		_ = os.MkdirAll(filepath.Dir(path), 0o755) // the write reports it
		return os.WriteFile(path, body, 0o644)
	}
	put, err := x.gateway().PutObject(x.t.Context(), x.bucket, key, bytes.NewReader(body), int64(len(body)),
		minio.PutObjectOptions{PartSize: 5 << 20})
	if err == nil && put.VersionID != "" {
		x.puts = append(x.puts, put)
	}
	return err
}

// step writes a file and then mostly removes it. A file whose fate is not known after an error is left out.
func (x *sharer) step(i int) {
	written := x.key(2 * i)
	if x.write(written) != nil {
		return
	}
	x.acked.Add(1)
	key := written
	if x.random.IntN(3) == 0 {
		key = x.key(2*i + 1)
		mount := x.path("")
		_ = os.MkdirAll(filepath.Dir(filepath.Join(mount, key)), 0o755) // the rename reports it
		if os.Rename(filepath.Join(mount, written), filepath.Join(mount, key)) == nil {
			x.removed = append(x.removed, written)
		} else {
			key = written // a mount waits for the outcome, so it was refused
		}
	}
	var err error
	switch x.random.IntN(5) {
	case 0:
		x.present[key] = written
		return
	case 1, 2:
		err = os.Remove(x.path(key))
	default:
		err = x.gateway().RemoveObject(x.t.Context(), x.bucket, key, minio.RemoveObjectOptions{})
	}
	if err == nil {
		x.removed = append(x.removed, key)
	}
}

func (x *sharer) get(key, version string) ([]byte, error) {
	o, err := x.gateway().GetObject(x.t.Context(), x.bucket, key, minio.GetObjectOptions{VersionID: version})
	if err != nil {
		return nil, err
	}
	defer o.Close()
	return io.ReadAll(o)
}

func (x *sharer) check() {
	for key, written := range x.present {
		byS3, err := x.get(key, "")
		byMount, err2 := os.ReadFile(x.path(key))
		if want := bodyOf(x.t, written); err != nil || err2 != nil || !bytes.Equal(byS3, want) || !bytes.Equal(byMount, want) {
			x.t.Errorf("%s/%s was acknowledged, and is lost or different: %v, %v", x.bucket, key, err, err2)
		}
	}
	for _, key := range x.removed {
		if _, err := x.get(key, ""); minio.ToErrorResponse(err).Code != "NoSuchKey" {
			x.t.Errorf("%s/%s was removed, and is there: %v", x.bucket, key, err)
		}
	}
	for _, put := range x.puts {
		if got, err := x.get(put.Key, put.VersionID); err != nil || !bytes.Equal(got, bodyOf(x.t, put.Key)) {
			x.t.Errorf("version %s of %s is lost or different: %v", put.VersionID, put.Key, err)
		}
	}
}

// TestKilledBesideMounts: while nodes and gateways are killed, S3 clients and two mounts share a plain and a versioned
// bucket. Each acknowledged write, rename and removal holds, and each version id still reads.
func TestKilledBesideMounts(t *testing.T) {
	s, err := start()
	require.NoError(t, err)
	defer s.close()
	second, err := s.mount()
	require.NoError(t, err)
	buckets := []string{"plain", "versioned"}
	for _, name := range buckets {
		s.bucket(t, name)
	}
	require.NoError(t, s.minio(t, s.gates[0]).EnableVersioning(t.Context(), "versioned"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var acked atomic.Int64
	var wg sync.WaitGroup
	all := make([]*sharer, 8)
	for n := range all {
		all[n] = &sharer{
			t: t, s: s, random: seed.Rand(t, uint64(n)), mounts: []string{s.mnt, second.Dir}, bucket: buckets[n%2],
			number: n, acked: &acked, present: map[string]string{},
		}
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				all[n].step(i)
			}
		})
	}
	random, kills := seed.Rand(t, uint64(len(all))), 0
	for ; ctx.Err() == nil; kills++ {
		next := acked.Load() + 1 + random.Int64N(60)
		wait.Until(t, "more writes are acknowledged", func() bool { return acked.Load() >= next || ctx.Err() != nil })
		s.restartOne(t, random, kills%3 == 0)
	}
	wg.Wait()
	present, versions := 0, 0
	for _, x := range all {
		x.check()
		present, versions = present+len(x.present), versions+len(x.puts)
	}
	t.Logf("%d kills, %d writes, %d files and %d versions checked", kills, acked.Load(), present, versions)
	if kills < 6 || present < 20 || versions < 20 {
		t.Error("too little has happened")
	}
}
