package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"sync"

	"eggsfs/eggs"
)

// MACBytes is the length of cookies, certificates' and proofs' MACs.
const MACBytes = 16

// macKey is an HMAC key. Its pool keeps hashes that have processed the key already, so that a MAC costs two
// blocks of SHA-256, and allocates only the result.
type macKey struct{ pool sync.Pool }

type macState struct {
	h   hash.Hash
	in  [1 + 6*8]byte
	out [sha256.Size]byte
}

func newMACKey(key []byte) *macKey {
	return &macKey{pool: sync.Pool{New: func() any {
		return &macState{h: hmac.New(sha256.New, key)}
	}}}
}

// sum computes the MAC of a letter and some numbers into a pooled state.
func (m *macKey) sum(letter byte, fields []uint64) *macState {
	s := m.pool.Get().(*macState)
	s.in[0] = letter
	for i, v := range fields {
		binary.LittleEndian.PutUint64(s.in[1+8*i:], v)
	}
	s.h.Reset()
	s.h.Write(s.in[:1+8*len(fields)])
	s.h.Sum(s.out[:0])
	return s
}

func (m *macKey) make(letter byte, fields ...uint64) []byte {
	s := m.sum(letter, fields)
	mac := append([]byte(nil), s.out[:MACBytes]...)
	m.pool.Put(s)
	return mac
}

func (m *macKey) check(mac []byte, letter byte, fields ...uint64) bool {
	if len(mac) != MACBytes {
		return false
	}
	s := m.sum(letter, fields)
	ok := hmac.Equal(mac, s.out[:MACBytes])
	m.pool.Put(s)
	return ok
}

// Tag returns a number that is equal for equal texts on all nodes, and tells nothing else about them. It needs the
// cluster's own key.
func (k *Key) Tag(text []byte) uint64 {
	sum := sha256.Sum256(text)
	first, second := binary.LittleEndian.Uint64(sum[:]), binary.LittleEndian.Uint64(sum[8:])
	return binary.LittleEndian.Uint64(k.now.Load().secrets[0].cookie.make('t', first, second))
}

// Cookie returns the proof that its holder made the file under construction. Only the cluster's own key can.
func (k *Key) Cookie(file eggs.InodeID) []byte {
	r := k.now.Load()
	if r.limited != nil {
		return nil
	}
	return r.secrets[0].cookie.make('c', uint64(file))
}

// CheckCookie reports whether cookie is the file's. Files that were begun with a replaced key can still be written.
func (k *Key) CheckCookie(file eggs.InodeID, cookie []byte) bool {
	r := k.now.Load()
	for _, list := range [][]*secret{r.secrets, r.old} {
		for _, s := range list {
			if s.cookie.check(cookie, 'c', uint64(file)) {
				return true
			}
		}
	}
	return false
}
