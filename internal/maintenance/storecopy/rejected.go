package storecopy

import (
	"context"
	"maps"
	"slices"
	"strings"

	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/maintenance/storecopy/objects"
)

// rejectedKey lists the objects that Verify has found damaged. Their size and MD5 may be right, so a resync would
// otherwise keep them. manifest.Dir stands for a damaged manifest.
const rejectedKey = "damaged.txt"

const (
	// maxRejected keys of 1 KiB fit into maxRecordBytes. More are listed as anyKey.
	maxRejected = 10_000
	anyKey      = "*"
)

// rejections is a set of keys.
type rejections map[string]bool

func (r rejections) add(key string) {
	if len(r) >= capacity.Of(maxRejected) {
		key = anyKey
	}
	r[key] = true
}

// save replaces the stored list after a complete verification, and otherwise adds to it.
func (r rejections) save(ctx context.Context, s objects.Store, complete bool) error {
	stored, err := readRejections(ctx, s)
	if !complete {
		for key := range stored {
			r.add(key)
		}
	}
	switch {
	case maps.Equal(r, stored):
		return err
	case len(r) == 0:
		return s.Delete(ctx, []string{rejectedKey})
	}
	text := strings.Join(slices.Sorted(maps.Keys(r)), "\n") + "\n"
	return s.Put(ctx, []objects.Upload{objects.Bytes(rejectedKey, []byte(text))})
}

func readRejections(ctx context.Context, s objects.Store) (rejections, error) {
	text, err := readSmall(ctx, s, rejectedKey)
	r := rejections{}
	for line := range strings.Lines(string(text)) {
		r[strings.TrimSuffix(line, "\n")] = true
	}
	return r, err
}
