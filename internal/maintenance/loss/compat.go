package loss

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func listsLostFiles(protocol uint32) bool { return protocol >= wire.ManyFilesVersion }

// countLost fills a survey unless listsLostFiles. A key that is confined to a volume may not ask, so its survey has to
// examine every file.
func (s *Survey) countLost(ctx context.Context) error {
	c := s.checker.c
	if s.needsWalk = true; c.Root() != eggs.Root {
		s.suspectAll()
		return nil
	}
	counts, holders, err := c.CountSafety(ctx, nil, s.checker.gone)
	s.files, s.digest = counts.GetLost().GetFiles(), counts.GetLost().GetBytes()
	s.unconfirmed = counts.GetReported() > 0
	if s.files > uint64(len(holders)) {
		s.suspectAll()
		return nil
	}
	for _, id := range holders {
		s.shards[id.Shard()], s.digest = true, s.digest+uint64(id*id)
	}
	return err
}

func (s *Survey) suspectAll() {
	for i := range s.shards {
		s.shards[i] = true
	}
}
