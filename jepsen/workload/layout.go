package workload

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
)

// SpanPolicy is the default of three nodes. Set explicitly, it does not depend on the disks that a client knows.
const SpanPolicy = "span=128KiB:1+2,32MiB:4+2"

// Layouts compares the spans of files with their policy, in a cluster of equal nodes.
type Layouts struct {
	Client *client.Client

	mu     sync.Mutex
	nodeOf map[uint64]uint64 // by disk; kept, because the cluster map has no node for the disks of a silent one
}

// Inspect counts the spans of a file, and describes each that lacks its policy's parity or has more blocks on one node
// than necessary. Call it right after the write, because the nodes correct both.
func (l *Layouts) Inspect(ctx context.Context, name string) (count int, weak []string, err error) {
	dir, err := l.Client.Walk(ctx, path.Dir(name))
	if err != nil {
		return 0, nil, err
	}
	file, err := l.Client.Lookup(ctx, dir.ID, path.Base(name))
	if err != nil {
		return 0, nil, err
	}
	for offset := int64(0); ; {
		spans, next, err := l.Client.BlockSpans(ctx, file.Target, offset)
		if err != nil {
			return 0, nil, err
		}
		for _, s := range spans {
			want, err := l.Client.SpanTarget(ctx, dir.ID, s)
			if err != nil {
				return 0, nil, err
			}
			if text := l.weakness(s, want.Parity); text != "" {
				weak = append(weak, fmt.Sprintf("the span at %d %s", s.Offset, text))
			}
		}
		count += len(spans)
		if next == 0 {
			return count, weak, nil
		}
		offset = next
	}
}

func (l *Layouts) weakness(s *client.BlockSpan, want eggs.Parity) string {
	if s.Parity != want {
		return fmt.Sprintf("is %v instead of %v", s.Parity, want)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nodeOf == nil {
		l.nodeOf = map[uint64]uint64{}
	}
	for _, d := range l.Client.Routes().GetDisks() {
		if d.Node != 0 {
			l.nodeOf[d.Id] = d.Node
		}
	}
	blocks := map[uint64]int{} // by node
	for _, node := range l.nodeOf {
		blocks[node] = 0
	}
	for _, b := range s.Blocks {
		blocks[l.nodeOf[b.Disk]]++
	}
	necessary := (len(s.Blocks) + len(blocks) - 1) / len(blocks)
	if most := slices.Max(slices.Collect(maps.Values(blocks))); most > necessary {
		return fmt.Sprintf("has %d of its %d blocks on one node", most, len(s.Blocks))
	}
	return ""
}
