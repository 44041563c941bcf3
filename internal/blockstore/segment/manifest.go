package segment

import (
	"bytes"
	"encoding/binary"
	"errors"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

const (
	manifestName  = indexDir + "/manifest"
	manifestMagic = "EGGSIDX\x01"
	// maxManifest is in bytes: 8 million segments, or 2 PB.
	maxManifest = 64 << 20
)

// position is a page of a segment. Positions are ordered as their records were written.
type position struct{ Segment, Page uint32 }

type manifestHead struct {
	Magic          [8]byte
	Disk           eggs.DiskID
	Next           uint32
	Applied        position
	Segments, Runs uint32
}

type segmentInfo struct {
	Number uint32
	Live   uint16
	Rescan uint16
}

// manifest is a checkpoint; see the package comment.
type manifest struct {
	manifestHead
	segments []segmentInfo
	runs     []runInfo
}

func (m *manifest) write(dir *disk.Dir) error {
	copy(m.Magic[:], manifestMagic)
	m.Disk, m.Segments, m.Runs = dir.Identity().Disk, uint32(len(m.segments)), uint32(len(m.runs))
	var b []byte
	for _, part := range []any{m.manifestHead, m.segments, m.runs} {
		var err error
		if b, err = binary.Append(b, le, part); err != nil {
			return err
		}
	}
	return dir.WriteFile(manifestName, le.AppendUint32(b, checksum(b)))
}

// readManifest fails with Kind NotExist if there is none, and Corrupt if it is damaged or another disk's.
func readManifest(dir *disk.Dir) (*manifest, error) {
	b, err := dir.ReadFile(manifestName, maxManifest)
	if err != nil && !errors.Is(err, eggs.TooLarge) {
		return nil, err
	}
	m, end := &manifest{}, len(b)-crcBytes
	in := bytes.NewReader(b[:max(end, 0)])
	if end > 0 && le.Uint32(b[end:]) == checksum(b[:end]) && binary.Read(in, le, &m.manifestHead) == nil &&
		string(m.Magic[:]) == manifestMagic && m.Disk == dir.Identity().Disk &&
		in.Len() == int(m.Segments)*binary.Size(segmentInfo{})+int(m.Runs)*binary.Size(runInfo{}) {
		m.segments, m.runs = make([]segmentInfo, m.Segments), make([]runInfo, m.Runs)
		return m, errors.Join(binary.Read(in, le, m.segments), binary.Read(in, le, m.runs))
	}
	return nil, &eggs.Error{
		Op: "segment.Index", Name: dir.Path() + "/" + manifestName, Kind: eggs.Corrupt,
		Err: errors.New("damaged, or another disk's manifest"),
	}
}
