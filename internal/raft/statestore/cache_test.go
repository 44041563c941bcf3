package statestore

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// slowTables is a file system on which no new table is written while it is held.
type slowTables struct {
	vfs.FS
	held sync.RWMutex
}

func (s *slowTables) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasSuffix(name, ".sst") {
		s.held.RLock()
		defer s.held.RUnlock()
	}
	return s.FS.Create(name, c)
}

// TestCacheUnderLoad: the store takes its memtables out of the cache for blocks. Under a load that fills them
// faster than the disk takes them, what is read repeatedly must still be there.
func TestCacheUnderLoad(t *testing.T) {
	needs.Time(t)
	fs := &slowTables{FS: vfs.NewMem()}
	s, err := Open("state", Options{FS: fs})
	require.NoError(t, err)
	defer s.Close()
	var random [1024]byte
	chance := rand.NewChaCha8([32]byte{})
	write := func(from, n uint64) {
		for i := from; i < from+n; i++ {
			chance.Read(random[:])
			require.NoError(t, s.db.Set(binary.BigEndian.AppendUint64(nil, i), random[:], pebble.NoSync))
		}
	}
	const keys = 4 << 10 // 4 MiB
	write(0, keys)
	require.NoError(t, s.Flush())
	write(1<<32, 4*memTableBytes/1024) // memtables have their full size now
	require.NoError(t, s.Flush())
	fs.held.Lock()
	defer fs.held.Unlock()
	write(1<<33, memTableBytes/1024) // one is full and waits for the disk, the next one fills
	read := func() (missed int64) {
		before := s.db.Metrics().BlockCache.Misses
		for i := range uint64(keys) {
			_, closer, err := s.db.Get(binary.BigEndian.AppendUint64(nil, i))
			require.NoError(t, err)
			closer.Close()
		}
		return s.db.Metrics().BlockCache.Misses - before
	}
	first, second := read(), read()
	if second > keys/20 {
		t.Errorf("of %d lookups, %d missed the cache at first and %d when they were repeated", keys, first, second)
	}
}
