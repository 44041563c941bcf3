package auth

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

const (
	keyMagic    = "eggsfs-key-1"
	oldMagic    = "#eggsfs-old-1" // programs from before there was Rotate skip the line
	secretBytes = 32              // the strength of every key derived from it
	maxKeyFile  = 64 << 10        // bytes: far above a full ring; a wrong path is not read whole
	maxKeys     = 16              // keys of a ring: every check may try each of them
)

// certGrace is how long certificates for blocks stay valid after their key was replaced: a request that has begun takes
// less.
const certGrace = time.Minute

// Key is a cluster's key, or a ring of them while it is being replaced: the current one signs, the others only check.
// Or it is a restricted key, see Issue. It is safe for concurrent use, and can be replaced while it is in use.
type Key struct {
	now    atomic.Pointer[ring]
	late   atomic.Int64 // until when certificates of replaced keys stay valid, Unix ns
	blocks Blocks
}

// ring is what a key file has, with what is derived from it once.
type ring struct {
	secrets []*secret // current first; empty in a limited key
	old     []*secret // replaced, or about to be: see Rotate
	limited *limited  // nil: the cluster's own key
	pool    *x509.CertPool

	mu     sync.Mutex
	leaves map[leafOf]*leaf // certificates minted by this process

	disksMu sync.RWMutex
	disks   map[eggs.DiskID]*diskKeys
}

// secret is one key and what is derived from it once.
type secret struct {
	seed   [secretBytes]byte
	id     string
	ca     *authority
	cookie *macKey
}

// NewKey makes a key from the system's randomness, in memory only.
func NewKey() (*Key, error) {
	s, err := newSecret()
	if err != nil {
		return nil, err
	}
	return keyOf([]*secret{s}, nil, nil), nil
}

func newSecret() (*secret, error) {
	var seed [secretBytes]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return nil, &eggs.Error{Op: "auth.NewKey", Kind: eggs.IO, Err: err}
	}
	return secretOf(seed)
}

func keyOf(secrets, old []*secret, l *limited) *Key {
	r := &ring{
		secrets: secrets, old: old, limited: l, pool: x509.NewCertPool(),
		leaves: map[leafOf]*leaf{}, disks: map[eggs.DiskID]*diskKeys{},
	}
	for _, s := range secrets {
		r.pool.AddCert(s.ca.cert)
	}
	if l != nil {
		for _, a := range l.authorities {
			r.pool.AddCert(a)
		}
	}
	k := &Key{}
	k.now.Store(r)
	k.blocks.key = k
	return k
}

// Replace makes all holders of k use the present content of next. TLS configurations for clients keep what k was.
func (k *Key) Replace(next *Key) {
	k.late.Store(time.Now().Add(certGrace).UnixNano())
	k.now.Store(next.now.Load())
}

func secretOf(seed [secretBytes]byte) (*secret, error) {
	s := &secret{seed: seed}
	s.id = hex.EncodeToString(s.derive("id", 8))
	s.cookie = newMACKey(s.derive("cookie", 32))
	ca, err := newAuthority(s.derive("ca", 32), s.id)
	if err != nil {
		return nil, &eggs.Error{Op: "auth.Key", Name: s.id, Kind: eggs.Invalid, Err: err}
	}
	s.ca = ca
	return s, nil
}

// derive returns the key for one use. HKDF fails only for more bytes than any label wants.
func (s *secret) derive(label string, n int) []byte {
	b, err := hkdf.Key(sha256.New, s.seed[:], nil, "eggsfs/1/"+label, n)
	if err != nil {
		panic("auth: " + err.Error())
	}
	return b
}

// has reports whether a list has the key with that id.
func has(list []*secret, id string) bool {
	return slices.ContainsFunc(list, func(s *secret) bool { return s.id == id })
}

// gone are the keys that are replaced, and accepted no more.
func (r *ring) gone() []*secret {
	return slices.DeleteFunc(slices.Clone(r.old), func(s *secret) bool { return has(r.secrets, s.id) })
}

// ID names the current key: 16 hexadecimal digits, not secret.
func (k *Key) ID() string {
	r := k.now.Load()
	if r.limited != nil {
		return r.limited.who.Key.String()
	}
	return r.secrets[0].id
}

// GossipKeys returns memberlist's keys, the one to encrypt with first.
func (k *Key) GossipKeys() [][]byte {
	var keys [][]byte
	for _, s := range k.now.Load().secrets {
		keys = append(keys, s.derive("gossip", 32))
	}
	return keys
}
