package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// Time returns the group's time, as of the last entry that this replica has applied.
func (s *Shard) Time() eggs.Time { return eggs.Time(s.machine.time.Load()) }

// TimeOf returns the time of the last entry in a shard's state.
func TimeOf(r statestore.Reader) eggs.Time { return readState(r).time }
