package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// chooseSlots picks disks for each slot of a block lease.
func (p *preparation) chooseSlots(v *wire.LeaseBlocks) *wire.Choice {
	if v == nil || checkLeaseBlocks(v) != nil {
		return nil // apply refuses it
	}
	c := BlockChoice{
		Parity: eggs.Parity{D: uint8(v.D), P: uint8(v.P)}, BlockSize: v.BlockSize, Class: uint8(v.Class),
		ByDefault: v.ByDefault,
	}
	for _, d := range v.Blacklist {
		c.Blacklist = append(c.Blacklist, eggs.DiskID(d))
	}
	choice := &wire.Choice{}
	var shared sharedDisks // concurrent writers get consecutive slots
	for range v.Count {
		disks, err := shared.choose(p.blocks, c)
		if err != nil {
			return &wire.Choice{Error: wire.ErrorOf(err)}
		}
		for _, d := range disks {
			choice.Disks = append(choice.Disks, uint64(d))
		}
	}
	p.describeNodes(choice.Disks)
	return choice
}

// confirmSlot refuses a slot with a disk that no longer accepts blocks. Leased blocks are not in the index of disks, so
// a drain does not wait for them.
func (p *preparation) confirmSlot(v *wire.AddLeasedSpan) *wire.Choice {
	for _, proof := range v.GetProofs() {
		if d := eggs.DiskID(proof.GetDisk()); !p.writable(d) {
			return &wire.Choice{Error: wire.ErrorOf(eggs.E("raftshard.AddLeasedSpan", eggs.Expired,
				fmt.Sprintf("disk %v no longer accepts blocks", d)))}
		}
	}
	return &wire.Choice{Deliberate: p.deliberate(v.GetSpan())}
}

// slotWritten reports whether the proofs are valid for the span's size and checksums. Apply checks that they name the
// blocks of a free slot.
func (p *preparation) slotWritten(v *wire.AddLeasedSpan) bool {
	in := v.GetSpan()
	if len(v.GetProofs()) != len(in.GetBlockCrcs()) {
		return false
	}
	for i, proof := range v.GetProofs() {
		if !p.key.Blocks().CheckWriteProof(auth.BlockCert{
			Disk: eggs.DiskID(proof.GetDisk()), Block: eggs.BlockID(proof.GetBlock()),
			Size: in.Stripes * in.CellSize, CRC: in.BlockCrcs[i],
		}, proof.GetMac()) {
			return false
		}
	}
	return true
}
