package nemesis

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/cluster"
)

const (
	probeBytes   = 5 << 20     // a file of this size is striped on hard disks, too
	probeDirs    = 16          // so that each node most likely leads the shard of one
	probeTimeout = time.Minute // only a call that waits for the end of the fault may reach it
)

// probe is the observer of a real cluster.
type probe struct {
	cluster *cluster.Cluster
	client  *client.Client
	dirs    []eggs.InodeID
}

func openPatientClient(ctx context.Context, c *cluster.Cluster) (*client.Client, error) {
	return client.Open(ctx, client.Config{Addrs: c.Addrs(), KeyFile: c.Key(), Timeout: probeTimeout})
}

func newProbe(ctx context.Context, c *cluster.Cluster) (p *probe, err error) {
	p = &probe{cluster: c}
	if p.client, err = openPatientClient(ctx, c); err != nil {
		return nil, err
	}
	for range probeDirs {
		dir, err := p.mkdir(ctx)
		if err != nil {
			return nil, errors.Join(err, p.close())
		}
		p.dirs = append(p.dirs, dir)
	}
	return p, nil
}

func (p *probe) close() error { return p.client.Close() }

func (p *probe) mkdir(ctx context.Context) (eggs.InodeID, error) {
	dir, err := p.client.Mkdir(ctx, eggs.Root, "probe-"+rand.Text(), client.CreateOptions{Mode: 0o755})
	if err != nil {
		return 0, err
	}
	return dir.ID, nil
}

func (p *probe) hangs(ctx context.Context) (problems []string, err error) {
	out, err := p.cluster.Eggs(ctx, "-o", "json", "status")
	if err != nil {
		return nil, err
	}
	var status struct{ Problems []struct{ What string } }
	if err := json.Unmarshal(out, &status); err != nil {
		return nil, fmt.Errorf("parse the status: %w", err)
	}
	for _, problem := range status.Problems {
		if strings.Contains(problem.What, " hangs") {
			problems = append(problems, problem.What)
		}
	}
	return problems, nil
}

// write uses a new client, which has no experience of its own with the disks.
func (p *probe) write(ctx context.Context) error {
	c, err := openPatientClient(ctx, p.cluster)
	if err != nil {
		return err
	}
	return errors.Join(createRandom(ctx, c, p.dirs[0], probeBytes), c.Close())
}

func (p *probe) change(ctx context.Context) error {
	var g errgroup.Group
	for _, dir := range p.dirs {
		g.Go(func() error { return createRandom(ctx, p.client, dir, 0) })
	}
	_, err := p.mkdir(ctx)
	return errors.Join(err, g.Wait())
}

func createRandom(ctx context.Context, c *client.Client, dir eggs.InodeID, size int) error {
	w, err := c.Create(ctx, dir, rand.Text(), client.CreateOptions{Mode: 0o644})
	if err != nil {
		return err
	}
	content := make([]byte, size)
	rand.Read(content)
	if _, err := w.Write(content); err != nil {
		w.Abort()
		return err
	}
	_, err = w.Close(ctx)
	return err
}

func (p *probe) running() error {
	for _, n := range p.cluster.Nodes() {
		if !n.Running() {
			return fmt.Errorf("%s has ended: %v", n.Name(), n.Err())
		}
	}
	return nil
}
