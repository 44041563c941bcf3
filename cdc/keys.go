package cdc

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The first byte of a key says what it holds; doc.go has the whole table.
const (
	prefixState       = 0x01
	prefixTransaction = 0x02
	prefixParent      = 0x03
	prefixCluster     = 0x04
	prefixNode        = 0x05
	prefixDisk        = 0x06
	prefixGroup       = 0x07
	prefixMoving      = 0x08
	prefixKey         = 0x09
	prefixVolumeOf    = 0x0a
	prefixVolume      = 0x0b
	prefixSnapshot    = 0x0c
	prefixSchedule    = 0x0d
	prefixMirror      = 0x0e
	prefixBackups     = 0x0f
	prefixSession     = 0x10
)

var (
	keyState   = []byte{prefixState}
	keyCluster = []byte{prefixCluster}
	keyBackups = []byte{prefixBackups}
)

// key8 returns a prefix and a number, big-endian, so that keys sort like the numbers.
func key8(prefix byte, n uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{prefix}, n)
}

func keyTransaction(id uint64) []byte { return key8(prefixTransaction, id) }
func keyParent(dir uint64) []byte     { return key8(prefixParent, dir) }
func keyMoving(dir uint64) []byte     { return key8(prefixMoving, dir) }
func keyVolumeOf(dir uint64) []byte   { return key8(prefixVolumeOf, dir) }
func keyVolume(id uint64) []byte      { return key8(prefixVolume, id) }
func keyNode(id uint64) []byte        { return key8(prefixNode, id) }
func keyDisk(id uint64) []byte        { return key8(prefixDisk, id) }
func keyKey(id uint64) []byte         { return key8(prefixKey, id) }
func keyMirror(volume uint64) []byte  { return key8(prefixMirror, volume) }
func keySchedule(root uint64) []byte  { return key8(prefixSchedule, root) }

func keySnapshot(root uint64, name string) []byte { return append(key8(prefixSnapshot, root), name...) }

func keyGroup(g uint32) []byte {
	return binary.BigEndian.AppendUint16([]byte{prefixGroup}, uint16(g))
}

// message is a record's type.
type message interface {
	MarshalVT() ([]byte, error)
	UnmarshalVT([]byte) error
}

// load reads a record into m, and reports whether it is there.
func load(r statestore.Reader, key []byte, m message) bool {
	v, ok := r.Get(key)
	if !ok {
		return false
	}
	decode(v, m)
	return true
}

// decode reads what store wrote. It panics on anything else: the database verifies its checksums, so such bytes mean a
// broken program, and to go on would spread the damage.
func decode(v []byte, m message) {
	if err := m.UnmarshalVT(v); err != nil {
		panic(&eggs.Error{Op: "cdc.decode", Kind: eggs.Corrupt, Err: err})
	}
}

func store(tx statestore.Tx, key []byte, m message) { tx.Set(key, encode(m)) }

// encode can't fail on the messages of this package: the generated code takes names as bytes, valid UTF-8 or not.
func encode(m message) []byte {
	b, err := m.MarshalVT()
	if err != nil {
		panic(&eggs.Error{Op: "cdc.encode", Kind: eggs.Corrupt, Err: err})
	}
	return b
}

// each calls f with every record under prefix, in increasing order of key.
func each(r statestore.Reader, prefix byte, f func(k, v []byte)) {
	r.Scan([]byte{prefix}, []byte{prefix + 1}, false, func(k, v []byte) bool {
		f(k, v)
		return true
	})
}

// loadState reads the state record, or that of an empty group.
func loadState(r statestore.Reader) *wire.CdcState {
	s := &wire.CdcState{
		NextTransaction: 1,
		NextDirectory:   eggs.Root.Number() + 1,
	}
	load(r, keyState, s)
	return s
}
