package blockd

import (
	"encoding/binary"
	"hash/crc32"

	"eggsfs/internal/blockstore/disk"
	"eggsfs/wire"
)

// zeroPage is the checksum of a page of zeros.
var zeroPage = crc32.Checksum(make([]byte, pageSize), castagnoli)

// putZeros writes a block of zeros, of which nothing is sent. Its file is like that of any other block, but
// the data is a hole, which takes no space and reads as zeros.
func (c *conn) putZeros(wc *wire.Certificate) error {
	cert, err := c.authorize("blockd.PutZeros", wc, c.server.config.Auth.CheckWrite)
	if err != nil {
		return err
	}
	s, err := c.begin(wc.Disk, true)
	if err != nil {
		return c.fail(err, 0)
	}
	defer c.end(s)
	sums := table(int(tableSize(cert.Size)))
	defer tables.Put(sums)
	for at := 0; at < len(*sums); at += crcBytes {
		binary.LittleEndian.PutUint32((*sums)[at:], zeroPage)
	}
	if zeros := combine(*sums); zeros != cert.CRC {
		return c.fail(badPage(cert.Disk, cert.Block, 0, cert.CRC, zeros), 0)
	}
	if err := s.marks.refuse(cert.Block); err != nil {
		return c.fail(err, 0)
	}
	done, err := s.volume.admit(s.diskDir, headerBytes+int64(len(*sums)), false)
	if err != nil {
		return c.fail(s.refused(err), 0)
	}
	defer done()
	err = s.storeFile(cert, *sums, func(t *disk.Temp) error {
		if err := t.Skip(int64(cert.Size)); err != nil {
			return s.noteError(err)
		}
		return nil
	})
	if err != nil {
		return c.fail(err, 0)
	}
	s.stats.puts.Add(1)
	return c.reply(&wire.BlockReply{Proof: &wire.Proof{
		Disk: wc.Disk, Block: wc.Block, Mac: c.server.config.Auth.WriteProof(cert),
	}})
}
