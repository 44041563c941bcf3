package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/promtool"
)

// scrapeEvery is how often the metrics are fetched: fifteen times as often as Prometheus does by default.
const scrapeEvery = time.Second

// metrics measures what it costs when somebody fetches the metrics of all nodes. With and without take turns, so that
// both meet the machine alike.
func (e *env) metrics(ctx context.Context, part string) error {
	c, err := e.cluster(ctx, 3)
	if err != nil {
		return err
	}
	defer c.close()
	s := c.viaLibrary()
	pages := map[string]string{}
	for _, n := range c.Nodes() {
		pages[n.Name()] = n.HTTP
	}
	rows := map[string]*Row{}
	for range max(e.trials, 3) {
		for _, kind := range []struct {
			key, label string
			pages      map[string]string
		}{{"none", "", nil}, {"scraped", ", while metrics are fetched each second", pages}} {
			e.progressf("metrics: %s", kind.key)
			results, err := e.scraped(ctx, s, kind.pages)
			if err != nil {
				return err
			}
			for _, f := range results {
				key := "metrics." + kind.key + "." + f.Action
				if rows[key] == nil {
					rows[key] = &Row{
						Key: key, Part: part, Unit: "/s", What: "library: " + f.Action + ", 16 callers" + kind.label,
					}
				}
				rows[key].Values = append(rows[key].Values, f.Rate)
			}
		}
	}
	for _, action := range []string{"create", "stat"} {
		for _, kind := range []string{"none", "scraped"} {
			if row := rows["metrics."+kind+"."+action]; row != nil {
				e.rep.add(*row)
			}
		}
	}
	return nil
}

// scraped measures small files while the metrics of some nodes are fetched.
func (e *env) scraped(ctx context.Context, s system, pages map[string]string) ([]result, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	failed := make(chan error, 1)
	go func() {
		var err error
		for err == nil && len(pages) > 0 && backoff.Sleep(ctx, scrapeEvery) {
			_, err = promtool.Get(pages)
		}
		failed <- err
	}()
	e.dirNames++
	results, err := e.work(ctx, s, append([]string{
		"--only", "create,stat", "--keep", fmt.Sprint("t", e.dirNames),
	}, e.small(1024, 16)...)...)
	stop()
	return results, errors.Join(err, <-failed)
}
