package filecmd

import (
	"cmp"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/internal/client/history"
)

// withActor returns the item of a version as --who shows it. keys has the names that the version lacks.
func (i versionItem) withActor(v history.Item, keys map[uint64]string) versionItem {
	if v.Actor != nil {
		i.Actor = inspect.ActorItemOf(v.Actor.Wire(), cmp.Or(v.KeyName, keys[v.Actor.Key]))
	}
	if v.MovedAway { // it was removed only later, so not by that actor
		i.State = history.Elsewhere
	}
	return i
}

func (i versionItem) actorCells() string {
	return cli.FormatChangeTime(i.Until) + "\t" + i.Actor.Cells()
}
