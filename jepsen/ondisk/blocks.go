package ondisk

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

const (
	page        = 4096
	recordMagic = "EGGSREC\x01"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Block is a block on a disk.
type Block struct {
	ID        eggs.BlockID
	Path      string
	InSegment bool
	// Offset and Size are the bytes of Path that belong to the block, with its header. A checksum covers each of them.
	Offset, Size int64
}

// Blocks lists the blocks of all disks in the directory. It includes those whose erasure is under way.
func (d Dir) Blocks() ([]Block, error) {
	files, err := d.Files(".")
	if err != nil {
		return nil, err
	}
	var all []Block
	for _, path := range files {
		var some []Block
		var err error
		if salt, ok := segmentSalt(path); ok {
			some, err = d.records(path, salt)
		} else if id, ok := blockFileID(path); ok {
			some = []Block{{ID: id, Path: path}}
			some[0].Size, err = d.Size(path)
		}
		if err == nil {
			all = append(all, some...)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return all, nil
}

// blockFileID parses the path of a block file, blocks/SS/ID.
func blockFileID(path string) (eggs.BlockID, bool) {
	name, top := filepath.Base(path), filepath.Base(filepath.Dir(filepath.Dir(path)))
	id, err := strconv.ParseUint(name, 16, 64)
	return eggs.BlockID(id), err == nil && len(name) == 16 && top == "blocks"
}

// segmentSalt parses the path of a segment, segments/NUMBER-SALT.
func segmentSalt(path string) (uint64, bool) {
	_, hex, _ := strings.Cut(filepath.Base(path), "-")
	salt, err := strconv.ParseUint(hex, 16, 64)
	return salt, err == nil && filepath.Base(filepath.Dir(path)) == "segments"
}

// records lists the records of a segment whose headers are intact.
func (d Dir) records(path string, salt uint64) (all []Block, err error) {
	f, err := os.Open(d.content(path))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	le, h := binary.LittleEndian, make([]byte, page)
	for at := int64(0); ; {
		if at, err = f.Seek(at, unix.SEEK_DATA); err == nil {
			at -= at % page
			_, err = f.ReadAt(h, at)
		}
		if errors.Is(err, unix.ENXIO) || err == io.EOF {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		size := int64(page)
		if string(h[:8]) == recordMagic && le.Uint64(h[40:]) == salt && int64(le.Uint32(h[48:])) == at/page &&
			le.Uint32(h[page-4:]) == crc32.Checksum(h[:page-4], castagnoli) {
			size += int64(le.Uint32(h[32:]))
			all = append(all, Block{eggs.BlockID(le.Uint64(h[8:])), path, true, at, size})
		}
		at += (size + page - 1) / page * page
	}
}
