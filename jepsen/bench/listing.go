package main

import (
	"context"
	"fmt"
	"path/filepath"

	"eggsfs/internal/backoff"
)

// listing is one trial of a cold ls -lR. Its tree has the shape of the jobs' tree, and five times its files.
func (e *env) listing(ctx context.Context, part string, r *running) error {
	s, err := r.renewable()
	if err != nil {
		return err
	}
	defer s.close()
	const fileSize = 900
	dirsPerTop := pick(e, 15, 2)
	for top := range treeTops {
		lists, err := items(s.dir, fmt.Sprintf("tree/d%d", top), fileSize, dirsPerTop*treeFiles, dirsPerTop)
		if err != nil {
			return err
		}
		if _, err := measure(ctx, s.system, lists, fileSet{}.write); err != nil {
			return err
		}
	}
	if err := s.renew(); err != nil {
		return err
	}
	backoff.Sleep(ctx, afterUnmount)
	files := int64(treeTops * dirsPerTop * treeFiles)
	e.task(ctx, part, s.system, task{
		key: "listing", label: "cold ls -lR", args: []string{"ls", "-lR", filepath.Join(s.dir, "tree")},
		size:  size{files: files, dirs: int64(1 + treeTops + treeTops*dirsPerTop), bytes: files * fileSize},
		check: listsFiles(".jpg", files),
	})
	return nil
}
