package raftshard

import "eggsfs/eggs"

// Time returns the group's time, as of the last entry that this replica has applied.
func (s *Shard) Time() eggs.Time { return eggs.Time(s.machine.time.Load()) }
