package auth

import (
	"encoding/binary"
	"time"

	"eggsfs/eggs"
)

// BlockCert is what a block certificate or proof is about. Each MAC covers the fields that its method names.
type BlockCert struct {
	Disk  eggs.DiskID
	Block eggs.BlockID
	Size  uint32   // bytes
	CRC   uint32   // CRC32C of the block
	Mark  uint64   // the lowest block id in any uncertified span of the shard
	Label [16]byte // what the disk stores with the block; zeros: nothing
}

// maxDiskKeys bounds the cache of disks' MAC keys: each takes some hundred
// bytes, and a cluster of more disks only derives some of them again.
const maxDiskKeys = 64 << 10

// Blocks makes and checks MACs about blocks. It is safe for concurrent use.
type Blocks struct {
	key        *Key
	generation uint64 // XORed into the first field of every MAC; 0 unless the cluster was restored
}

// Bind makes the MACs valid in one restored cluster only. Such a cluster shares its key and its disks with its
// ancestors, and block requests have no handshake that would name the cluster. It must be called before any use.
func (b *Blocks) Bind(cluster eggs.ClusterID) { b.generation = uint64(cluster) }

// diskKeys holds a disk's MAC key for each key of the ring, current first, and for replaced ones.
type diskKeys struct{ good, gone []*macKey }

// Blocks returns the maker and checker of block MACs.
func (k *Key) Blocks() *Blocks { return &k.blocks }

func (r *ring) disk(d eggs.DiskID) *diskKeys {
	r.disksMu.RLock()
	dk := r.disks[d]
	r.disksMu.RUnlock()
	if dk != nil {
		return dk
	}
	derive := func(list []*secret) (keys []*macKey) {
		for _, s := range list {
			keys = append(keys, newMACKey(s.derive("disk/"+d.String(), 32)))
		}
		return keys
	}
	dk = &diskKeys{good: derive(r.secrets), gone: derive(r.gone())}
	r.disksMu.Lock()
	defer r.disksMu.Unlock()
	if old := r.disks[d]; old != nil {
		return old
	}
	if len(r.disks) >= maxDiskKeys {
		clear(r.disks)
	}
	r.disks[d] = dk
	return dk
}

func (b *Blocks) make(letter byte, disk eggs.DiskID, fields ...uint64) []byte {
	fields[0] ^= b.generation
	return b.key.now.Load().disk(disk).good[0].make(letter, fields...)
}

// check checks a certificate, which lets its holder do something. That of a replaced key stays valid for certGrace.
func (b *Blocks) check(mac []byte, letter byte, disk eggs.DiskID, fields ...uint64) bool {
	fields[0] ^= b.generation
	keys := b.key.now.Load().disk(disk)
	return checkAny(keys.good, mac, letter, fields) ||
		len(keys.gone) > 0 && time.Now().UnixNano() < b.key.late.Load() && checkAny(keys.gone, mac, letter, fields)
}

// checkProof checks a proof. That of a replaced key stays valid: a file may be written for days.
func (b *Blocks) checkProof(mac []byte, letter byte, disk eggs.DiskID, fields ...uint64) bool {
	fields[0] ^= b.generation
	keys := b.key.now.Load().disk(disk)
	return checkAny(keys.good, mac, letter, fields) || checkAny(keys.gone, mac, letter, fields)
}

func checkAny(keys []*macKey, mac []byte, letter byte, fields []uint64) bool {
	for _, k := range keys {
		if k.check(mac, letter, fields...) {
			return true
		}
	}
	return false
}

// WriteMAC lets its holder write a block: disk, block, size, CRC, and the label if there is one.
func (b *Blocks) WriteMAC(c BlockCert) []byte {
	fields, n := c.writeFields()
	return b.make('w', c.Disk, fields[:n]...)
}

func (c BlockCert) writeFields() (fields [6]uint64, n int) {
	fields = [...]uint64{
		uint64(c.Disk), uint64(c.Block), uint64(c.Size), uint64(c.CRC),
		binary.LittleEndian.Uint64(c.Label[:]), binary.LittleEndian.Uint64(c.Label[8:]),
	}
	if c.Label == [16]byte{} {
		return fields, 4
	}
	return fields, 6
}

// CheckWrite reports whether mac is c's WriteMAC.
func (b *Blocks) CheckWrite(c BlockCert, mac []byte) bool {
	fields, n := c.writeFields()
	return b.check(mac, 'w', c.Disk, fields[:n]...)
}

// OpenMAC lets its holder write a block once, with any size and CRC: disk, block.
func (b *Blocks) OpenMAC(c BlockCert) []byte {
	return b.make('o', c.Disk, uint64(c.Disk), uint64(c.Block))
}

// CheckOpen reports whether mac is c's OpenMAC.
func (b *Blocks) CheckOpen(c BlockCert, mac []byte) bool {
	return b.check(mac, 'o', c.Disk, uint64(c.Disk), uint64(c.Block))
}

// ReadMAC lets its holder read a block: disk, block, size.
func (b *Blocks) ReadMAC(c BlockCert) []byte {
	return b.make('r', c.Disk, uint64(c.Disk), uint64(c.Block), uint64(c.Size))
}

// CheckRead reports whether mac is c's ReadMAC.
func (b *Blocks) CheckRead(c BlockCert, mac []byte) bool {
	return b.check(mac, 'r', c.Disk, uint64(c.Disk), uint64(c.Block), uint64(c.Size))
}

// EraseMAC lets its holder erase a block: disk, block, mark.
func (b *Blocks) EraseMAC(c BlockCert) []byte {
	return b.make('e', c.Disk, uint64(c.Disk), uint64(c.Block), c.Mark)
}

// CheckErase reports whether mac is c's EraseMAC.
func (b *Blocks) CheckErase(c BlockCert, mac []byte) bool {
	return b.check(mac, 'e', c.Disk, uint64(c.Disk), uint64(c.Block), c.Mark)
}

// WriteProof proves that a disk holds the block durably: disk, block, size, CRC.
func (b *Blocks) WriteProof(c BlockCert) []byte {
	return b.make('W', c.Disk, uint64(c.Disk), uint64(c.Block), uint64(c.Size), uint64(c.CRC))
}

// CheckWriteProof reports whether mac is c's WriteProof.
func (b *Blocks) CheckWriteProof(c BlockCert, mac []byte) bool {
	return b.checkProof(mac, 'W', c.Disk,
		uint64(c.Disk), uint64(c.Block), uint64(c.Size), uint64(c.CRC))
}

// EraseProof proves that a disk does not hold the block, and never will: disk, block.
func (b *Blocks) EraseProof(c BlockCert) []byte {
	return b.make('E', c.Disk, uint64(c.Disk), uint64(c.Block))
}

// CheckEraseProof reports whether mac is c's EraseProof.
func (b *Blocks) CheckEraseProof(c BlockCert, mac []byte) bool {
	return b.checkProof(mac, 'E', c.Disk, uint64(c.Disk), uint64(c.Block))
}
