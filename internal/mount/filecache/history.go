package filecache

import "eggsfs/internal/lru/capacity"

// Shares of a file that was read, in eighths.
const (
	most         = 4  // it was read once, as far as anybody can say
	again        = 10 // it is being read for the second time
	historyLimit = 15 // is as far as is counted
)

// historySlots is how many files the history can hold. Two files may have the same slot; then the later one has it.
const historySlots = 1 << 20

// history remembers which files were read and when, as best it can: the low half of a slot has 28 bits of the file's
// hash and 4 for the eighths, the high half the number of the last use. It takes 8 MiB.
type history []uint64

func newHistory() history { return make(history, capacity.Of(historySlots)) }

func (h history) find(k Key) (slot *uint64, mark uint64) {
	x := uint64(k) * 0x9e3779b97f4a7c15 // the golden ratio: it spreads neighbours
	x ^= x >> 32
	return &h[x%uint64(len(h))], uint64(uint32(x>>20)) &^ historyLimit
}

// get returns how many eighths of a file were read, and when it was used last.
func (h history) get(k Key) (eighths int64, use uint32) {
	slot, mark := h.find(k)
	if uint64(uint32(*slot))&^historyLimit != mark {
		return 0, 0
	}
	return int64(*slot & historyLimit), uint32(*slot >> 32)
}

func (h history) put(k Key, eighths int64, use uint32) {
	slot, mark := h.find(k)
	*slot = uint64(use)<<32 | mark | uint64(min(eighths, historyLimit))
}
