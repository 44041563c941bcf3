package raftlog

// sizeIndex knows about how many bytes the records after a sequence number take.
type sizeIndex struct {
	base   uint64  // blocks[0] is of the sequences from base*sizeBlock on
	blocks []int64 // bytes
	total  int64
}

const sizeBlock = 64 // records: the precision of a truncation

func (s *sizeIndex) add(sequence uint64, size int) {
	if len(s.blocks) == 0 {
		s.base = sequence / sizeBlock
	}
	for sequence/sizeBlock >= s.base+uint64(len(s.blocks)) {
		s.blocks = append(s.blocks, 0)
	}
	s.blocks[sequence/sizeBlock-s.base] += int64(size)
	s.total += int64(size)
}

// dropBelow forgets the whole blocks below a sequence number.
func (s *sizeIndex) dropBelow(sequence uint64) {
	for len(s.blocks) > 1 && s.base < sequence/sizeBlock {
		s.total -= s.blocks[0]
		s.blocks = s.blocks[1:]
		s.base++
	}
}

// tailFrom returns the sequence number after which there are at most tail bytes.
func (s *sizeIndex) tailFrom(tail int64) uint64 {
	i, sum := len(s.blocks), int64(0)
	for i > 0 && sum+s.blocks[i-1] <= tail {
		i--
		sum += s.blocks[i]
	}
	return (s.base + uint64(i)) * sizeBlock
}

// bytesFrom returns the total after dropBelow.
func (s *sizeIndex) bytesFrom(sequence uint64) int64 {
	rest := *s
	rest.dropBelow(sequence)
	return rest.total
}
