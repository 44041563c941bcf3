package fileread

import (
	"sync"

	"eggsfs/internal/model/erasure"
)

// knownHoles are the holes of a file that is being read. They are fetched when one of its spans looks like a hole.
type knownHoles struct {
	once sync.Once
	at   func(off int64) int64 // see Config.Holes
}

// has reports whether n bytes from off on are a hole, so that no disk has to be read. Both the span's checksum and the
// file's attributes must say so.
func (k *knownHoles) has(r *Reader, off, n int64) bool {
	s := r.cachedSpan(off)
	if s == nil || s.Size < r.c.cfg.MinHole || r.cookie != nil || s.CRC != erasure.ZerosCRC(0, s.Size) {
		return false
	}
	k.once.Do(func() {
		ctx, cancel := r.limit(r.ctx)
		defer cancel()
		k.at = r.c.cfg.Holes(ctx, r.id)
	})
	return k.at(off) >= n
}
