package scrub

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
	"time"

	"eggsfs/eggs"
)

const (
	stateVersion = 1
	// MaxState bounds the size of the encoded state, in bytes.
	MaxState = 1 << 20
	// stampEvery is the least time between two stamps, and so the precision of the oldest check.
	stampEvery = 3 * time.Hour
)

// state is what survives a restart.
type state struct {
	Version int    `json:"version"`
	Passes  uint64 `json:"passes"` // finished
	// Previous and Current have stamps of the last finished pass, and of the one in progress if there is one. Before
	// the first pass has finished, Previous has the time at which the state was created.
	Previous []stamp   `json:"previous"`
	Current  []stamp   `json:"current,omitempty"`
	Cursor   uint64    `json:"cursor"` // this pass has verified all lower positions
	Next     eggs.Time `json:"next"`   // when the next pass starts
	// Repeat is set if the disk was away during the pass in progress, so that the next one follows at once.
	Repeat bool `json:"repeat,omitempty"`

	// Stopped is when a scrubber ended in good order, after its check. It is 0 while one runs.
	Stopped eggs.Time `json:"stopped,omitempty"`
	// Postponed is set instead if the check had only stopped shards left.
	Postponed *postponed `json:"postponed,omitempty"`
	// NoCheck is set only by tests whose generated files have no blocks.
	NoCheck bool `json:"no_check,omitempty"`

	Due map[eggs.ShardID]bool `json:"due"` // shards to compare the disk with
	Bad map[eggs.BlockID]bool `json:"bad"` // blocks that their shards don't know to be bad
}

// postponed is the rest of a check. A node that restarts itself goes on with it.
type postponed struct {
	Since  eggs.Time      `json:"since"`
	Shards []eggs.ShardID `json:"shards"`
}

// stamp says that a pass verified the blocks from a position on after some time.
type stamp struct {
	Position uint64    `json:"position"`
	Time     eggs.Time `json:"time"`
}

// position orders blocks by shard and then by id.
func position(id eggs.BlockID) uint64 { return bits.RotateLeft64(uint64(id), -8) }

func now() eggs.Time { return eggs.TimeOf(time.Now()) }

func since(t eggs.Time) time.Duration { return time.Duration(now() - t) }

func newState() *state {
	return &state{
		Version: stateVersion, Previous: []stamp{{Time: now()}},
		Due: map[eggs.ShardID]bool{}, Bad: map[eggs.BlockID]bool{},
	}
}

func checksum(line []byte) []byte {
	return fmt.Appendf(nil, "%08x\n", crc32.Checksum(line, crc32.MakeTable(crc32.Castagnoli)))
}

func (s *state) encode() ([]byte, error) {
	line, err := json.Marshal(s)
	return slices.Concat(line, []byte("\n"), checksum(line)), err
}

func decodeState(b []byte) (*state, error) {
	line, sum, _ := bytes.Cut(b, []byte("\n"))
	if !bytes.Equal(sum, checksum(line)) {
		return nil, errors.New("its checksum is wrong")
	}
	s := &state{}
	if err := json.Unmarshal(line, s); err != nil {
		return nil, err
	}
	if s.Version != stateVersion || len(s.Previous) == 0 || s.Due == nil || s.Bad == nil {
		return nil, errors.New("its format is unknown")
	}
	return s, nil
}

// rewind moves times that a wrong clock has left in the future to the present, so that they delay no pass.
func (s *state) rewind() {
	for _, stamps := range [][]stamp{s.Previous, s.Current} {
		for i := range stamps {
			stamps[i].Time = min(stamps[i].Time, now())
		}
	}
	if -since(s.Next) > passTime {
		s.Next = now()
	}
}

// distrust has all blocks read again without a rest. A pass in progress goes on, so that a disk which keeps dropping
// out still finishes its passes.
func (s *state) distrust() {
	s.Next, s.Repeat = now(), s.Current != nil && s.Cursor > 0
}

// advance moves the cursor. Stamps get sparser in a long pass, which bounds their number.
func (s *state) advance(to uint64) {
	s.Cursor = to
	if since(s.Current[len(s.Current)-1].Time) >= max(stampEvery, since(s.Current[0].Time)/64) {
		s.Current = append(s.Current, stamp{to, now()})
	}
}

// oldest returns how long ago the block that has waited longest was verified, at most.
func (s *state) oldest() time.Duration {
	oldest := s.Previous[0].Time
	for _, p := range s.Previous {
		if p.Position <= s.Cursor {
			oldest = p.Time
		}
	}
	return max(since(oldest), 0)
}
