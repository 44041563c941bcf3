package segment

import (
	"encoding/binary"
	"math"

	"eggsfs/internal/blockstore/disk"
)

const (
	lengthsName  = indexDir + "/lengths"
	lengthsMagic = "EGGSLEN\x01"
	// unknownLength is longer than any segment, so that the index is asked.
	unknownLength = math.MaxUint32
)

// encodeLengths returns the file that has segment.length of each segment; see the package comment.
func encodeLengths(segments map[uint32]*segment) []byte {
	b := []byte(lengthsMagic)
	for _, g := range segments {
		b = le.AppendUint32(le.AppendUint32(b, g.number), g.length)
	}
	return le.AppendUint32(b, checksum(b))
}

// readLengths returns the end of each segment, or nil if the file is missing or damaged.
func readLengths(dir *disk.Dir) []position {
	b, _ := dir.ReadFile(lengthsName, maxManifest)
	start, end := len(lengthsMagic), len(b)-crcBytes
	if end < start || string(b[:start]) != lengthsMagic || le.Uint32(b[end:]) != checksum(b[:end]) {
		return nil
	}
	ends := make([]position, (end-start)/binary.Size(position{}))
	if _, err := binary.Decode(b[start:end], le, ends); err != nil {
		return nil
	}
	return ends
}
