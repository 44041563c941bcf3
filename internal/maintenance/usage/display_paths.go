package usage

import (
	"cmp"
	"context"

	"eggsfs/wire"
)

// Querier is the part of client.Operator that DisplayPaths uses.
type Querier interface {
	Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error)
	QueryCDC(ctx context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error)
}

// DisplayPaths returns the paths of directories, like those of volumes: it lists each ancestor once, recalls no lease
// on the directories or their siblings, and shortens a long path. It omits those that are removed, or whose ancestors
// don't answer within shardTimeout.
func DisplayPaths(ctx context.Context, c Querier, dirs []uint64) map[uint64]string {
	ctx, cancel := context.WithTimeout(ctx, shardTimeout)
	defer cancel()
	listings := map[uint64]listing{}
	list := func(dir uint64) listing {
		if _, ok := listings[dir]; !ok {
			listings[dir], _ = listSubdirectories(ctx, c.Query, dir)
		}
		return listings[dir]
	}
	paths := map[uint64]string{}
	for _, dir := range dirs {
		parent := &wire.CdcQuery_GetParent{GetParent: &wire.GetParent{Dir: dir}}
		answer, err := c.QueryCDC(ctx, &wire.CdcQuery{Query: parent})
		if err != nil {
			continue
		}
		if p, ok := findPath(dir, answer.GetParent(), list); ok {
			paths[dir] = cmp.Or(string(p.text), "/")
		}
	}
	return paths
}
