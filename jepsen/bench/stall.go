package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
)

const (
	stallTrials  = 3
	stallThreads = 16
	stallBefore  = 500 * time.Millisecond // of calls before the fault
	stallAfter   = 1500 * time.Millisecond
)

// stalls measures the longest call of programs that make files through a mount when a node is killed: the node alone,
// and together with another mount that has just listed all the directories.
func (e *env) stalls(ctx context.Context, part string, c *rig, kill fault) error {
	m, err := c.Mount()
	if err != nil {
		return err
	}
	defer m.Close()
	other, err := c.Mount()
	if err != nil {
		return err
	}
	defer other.Close()
	for i := range eggs.Shards {
		if err := os.Mkdir(filepath.Join(m.Dir, "stall"+strconv.Itoa(i)), 0o755); err != nil {
			return err
		}
	}
	const label = "the longest call through a mount, a node killed"
	e.trial(ctx, part, fault{"mount", label, kill.do, kill.undo}, stallTrials, longest(m.Dir))
	e.trial(ctx, part, fault{"mounts", label + " and another mount", func(i int) error {
		for d := range eggs.Shards {
			if _, err := os.ReadDir(filepath.Join(other.Dir, "stall"+strconv.Itoa(d))); err != nil {
				return err
			}
		}
		other.Kill()
		return kill.do(i)
	}, func(i int) error {
		return errors.Join(kill.undo(i), other.Start())
	}}, stallTrials, longest(m.Dir))
	return nil
}

// longest returns a function that makes files in the directories under mnt before and after a fault, and returns how
// long the longest call took.
func longest(mnt string) func(context.Context, func() error) (time.Duration, error) {
	return func(ctx context.Context, fault func() error) (time.Duration, error) {
		var g errgroup.Group
		var stop atomic.Bool
		took := make([]time.Duration, stallThreads)
		for i := range took {
			g.Go(func() error {
				for !stop.Load() {
					begin := time.Now()
					name := fmt.Sprintf("stall%d/f%d-%d", rand.IntN(eggs.Shards), i, begin.UnixNano())
					if err := os.WriteFile(filepath.Join(mnt, name), nil, 0o644); err != nil {
						return err
					}
					took[i] = max(took[i], time.Since(begin))
				}
				return nil
			})
		}
		backoff.Sleep(ctx, stallBefore)
		err := fault()
		backoff.Sleep(ctx, stallAfter)
		stop.Store(true)
		err = errors.Join(err, g.Wait(), ctx.Err()) // first, so that took is final
		return slices.Max(took), err
	}
}
