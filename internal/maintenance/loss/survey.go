package loss

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/lru"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/internal/model/fileattr"
)

const (
	// MaxPaths bounds the result of Paths to some 20 MiB.
	MaxPaths = 100_000
	// cachedFiles is how many results a survey remembers, at about 100 bytes each. Snapshots have most files in common.
	cachedFiles   = 500_000
	parallelFiles = 16 // in each directory
	// confirmTime is several times what a shard needs. After the loss of a disk, new reports may arrive for hours.
	confirmTime = 15 * time.Second
)

// Survey is what a cluster knew of its lost files at one time. Shards list only the files that hold the lost spans.
// Their names, and the copies that share these spans, are found by a walk.
type Survey struct {
	checker      *Checker
	files, bytes uint64
	unconfirmed  bool              // readers have reported bad blocks that the shards have not verified yet
	holders      []eggs.InodeID    // some of the lost files
	shards       [eggs.Shards]bool // that may have one. Files share spans only within a shard
	known        lru.Cache[eggs.InodeID, bool]
}

// Survey asks all shards. That takes time in proportion to the files that await repair. A key that is confined to a
// volume may not ask, so its survey has to examine every file.
func (k *Checker) Survey(ctx context.Context) (*Survey, error) {
	s := &Survey{checker: k, known: lru.New[eggs.InodeID, bool](cachedFiles)}
	if k.c.Root() != eggs.Root {
		s.suspectAll()
		return s, nil
	}
	counts, holders, err := k.c.CountSafety(ctx, nil, k.gone)
	if err != nil {
		return nil, err
	}
	s.files, s.bytes = counts.GetLost().GetFiles(), counts.GetLost().GetBytes()
	s.unconfirmed = counts.GetReported() > 0
	if s.files > uint64(len(holders)) {
		s.suspectAll()
		return s, nil
	}
	s.holders = holders
	for _, id := range holders {
		s.shards[id.Shard()] = true
	}
	return s, nil
}

// ConfirmedSurvey is Survey, but first waits up to confirmTime until the shards have verified the reports of readers
// and probes.
func (k *Checker) ConfirmedSurvey(ctx context.Context) (*Survey, error) {
	for end := time.Now().Add(confirmTime); ; {
		s, err := k.Survey(ctx)
		if err != nil || !s.unconfirmed || time.Now().After(end) {
			return s, err
		}
		if !backoff.Sleep(ctx, time.Second) {
			return nil, context.Cause(ctx)
		}
	}
}

// NewSurvey is NewChecker and Survey.
func NewSurvey(ctx context.Context, c *client.Client) (*Survey, error) {
	k, err := NewChecker(ctx, c)
	if err != nil {
		return nil, err
	}
	return k.Survey(ctx)
}

func (s *Survey) suspectAll() {
	for i := range s.shards {
		s.shards[i] = true
	}
}

// Any reports whether the cluster may have lost files.
func (s *Survey) Any() bool { return slices.Contains(s.shards[:], true) }

// Equal reports whether an earlier survey, which may be nil, has found the same.
func (s *Survey) Equal(earlier *Survey) bool {
	return earlier != nil && s.files == earlier.files && s.bytes == earlier.bytes &&
		slices.Equal(s.holders, earlier.holders)
}

// IsLost reports whether a file is known to be lost. A nil survey knows of none.
func (s *Survey) IsLost(ctx context.Context, file *client.Attr) (bool, error) {
	if s == nil || !s.shards[file.ID.Shard()] {
		return false, nil
	}
	if lost, ok := s.known.Get(file.ID); ok {
		return lost, nil
	}
	err := s.checker.Check(ctx, file)
	if err != nil && err != ErrLost {
		return false, err
	}
	s.known.Add(file.ID, err != nil)
	return err != nil, nil
}

// Paths returns the lost files of a tree in order, up to MaxPaths. They are relative to the root, which may be a file.
// It leaves out the S3 gateway's own entries.
func (s *Survey) Paths(ctx context.Context, view client.API, root eggs.InodeID) (paths []string, err error) {
	if !s.Any() || root == 0 {
		return nil, nil
	}
	var mu sync.Mutex
	examine := func(p string, file *client.Attr) error {
		if lost, err := s.IsLost(ctx, file); !lost {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		if len(paths) == MaxPaths {
			return fs.SkipAll
		}
		paths = append(paths, p)
		return nil
	}
	if err = eachFile(ctx, view, root, examine); errors.Is(err, fs.SkipAll) {
		err = nil
	}
	slices.Sort(paths)
	return paths, err
}

// eachFile calls visit concurrently.
func eachFile(ctx context.Context, view client.API, root eggs.InodeID, visit func(string, *client.Attr) error) error {
	if !root.IsDir() {
		file, err := view.Stat(ctx, root)
		if err != nil {
			return err
		}
		return visit("", &file)
	}
	return treewalk.Parallel{Attrs: true, Visit: func(dir treewalk.Dir, page []client.Entry) ([]client.Entry, error) {
		page = slices.DeleteFunc(page, func(e client.Entry) bool { return fileattr.BelongsToGateway(e.Name) })
		var g errgroup.Group
		g.SetLimit(parallelFiles)
		for _, e := range page {
			if e.Attr != nil && !e.Target.IsDir() {
				g.Go(func() error { return visit(path.Join("/", dir.Path, e.Name)[1:], e.Attr) })
			}
		}
		return page, g.Wait()
	}}.Below(ctx, view, root)
}
