package blockd

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/wire"
)

// listLabels answers with those of the blocks that have a label. Missing and damaged blocks are left out.
func (c *conn) listLabels(s *service, blocks []*wire.BlockInfo) error {
	if len(blocks) > wire.MaxLabeled {
		return c.fail(eggs.E("blockd.List", eggs.TooLarge, fmt.Sprintf(
			"the labels of %d blocks; the limit is %d", len(blocks), wire.MaxLabeled)), 0)
	}
	reply := &wire.BlockReply{End: true}
	for _, b := range blocks {
		c.progress()
		label, crc, err := s.readLabel(eggs.BlockID(b.GetId()), b.GetSize())
		switch kind := eggs.KindOf(err); {
		case kind == eggs.NotExist || kind == eggs.Corrupt || disk.Unreadable(err):
		case err != nil:
			return c.fail(s.noteError(err), 0)
		case label != [16]byte{}:
			reply.Blocks = append(reply.Blocks, &wire.BlockInfo{Id: b.Id, Size: b.Size, Label: label[:], Crc: crc})
		}
	}
	return c.reply(reply)
}

// readLabel returns the label and the checksum in a block's header.
func (s *service) readLabel(id eggs.BlockID, size uint32) (label [16]byte, crc uint32, err error) {
	if size <= segment.MaxBlock {
		buf := transfers.Get().(*[transferBytes]byte)
		defer transfers.Put(buf)
		if b, err := s.segments.Read(id, size, 0, 0, buf[:]); !s.isElsewhere(id, err) {
			return b.Label, b.CRC, err
		}
	}
	file, h, err := openBlock(s.diskDir, id, size, 0, 0, nil, false)
	if err != nil {
		return label, 0, err
	}
	file.Close()
	return h.label, h.crc, nil
}
