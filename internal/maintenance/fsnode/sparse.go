package fsnode

import (
	"bytes"
	"io"
	"os"
)

const (
	// minHole is the shortest run of zeros in one write that becomes a hole in a local file.
	minHole = 64 << 10 // bytes: shorter holes save little, and cut the file in pieces
	// holeBlock is the unit in which local file systems allocate space.
	holeBlock = 4 << 10 // bytes
)

// SparseFile appends to a new local file, and leaves holes for zeros.
type SparseFile struct {
	File *os.File
	// everyBlock makes each block of zeros a hole. That restores the holes that are too short for the cluster.
	everyBlock bool
	size       int64
	hole       bool // the file ends with a hole, which its size does not include yet
}

// IsZeros reports whether b, which must not be empty, has only zeros.
func IsZeros(b []byte) bool { return b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1]) }

func (s *SparseFile) Write(b []byte) (done int, err error) {
	for done < len(b) && err == nil {
		n, zeros := s.nextRun(b[done:])
		if zeros {
			err = s.WriteZeros(int64(n))
		} else {
			n, err = s.File.Write(b[done : done+n])
			s.size, s.hole = s.size+int64(n), false
		}
		done += n
	}
	return done, err
}

// nextRun returns how many bytes at the start of b are to be written together, or to be skipped.
func (s *SparseFile) nextRun(b []byte) (n int, zeros bool) {
	if !s.everyBlock {
		return len(b), len(b) >= minHole && IsZeros(b)
	}
	n = min(len(b), int(holeBlock-s.size%holeBlock))
	zeros = IsZeros(b[:n])
	for n < len(b) && IsZeros(b[n:min(n+holeBlock, len(b))]) == zeros {
		n = min(n+holeBlock, len(b))
	}
	return n, zeros
}

// WriteZeros appends a hole.
func (s *SparseFile) WriteZeros(n int64) error {
	s.size, s.hole = s.size+n, true
	_, err := s.File.Seek(n, io.SeekCurrent)
	return err
}

// End makes the file as long as what was written to it.
func (s *SparseFile) End() error {
	if !s.hole {
		return nil
	}
	s.hole = false
	return s.File.Truncate(s.size)
}
