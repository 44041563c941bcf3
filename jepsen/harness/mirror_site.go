package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/internal/procs"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/workload"
)

const (
	mirrorVolume = "/data"
	exitFenced   = 7 // of `eggs mirror run`
	mirrorPeriod = "200ms"
	mirrorLimit  = 90 * time.Second // for a command, a round, or a call that waits through a fault
)

// site is a cluster with a volume, and a machine beside it for the commands of a mirror.
type site struct {
	workload.Site
	cluster *cluster.Cluster
	machine int    // its endpoint in the network
	key     string // a client key that is confined to the volume
}

func (s *site) start(ctx context.Context) (err error) {
	if err := s.cluster.Start(ctx); err != nil {
		return err
	}
	if s.machine, err = s.cluster.Network().AddClient(); err != nil {
		return err
	}
	s.Client, err = client.Open(ctx, client.Config{
		Addrs: s.cluster.Addrs(), KeyFile: s.cluster.Key(), Timeout: mirrorLimit,
	})
	if err != nil {
		return err
	}
	if _, err := s.cluster.Eggs(ctx, "volume", "make", s.Path, "snapshot=0"); err != nil {
		return err
	}
	root, err := s.Client.Walk(ctx, s.Path)
	if err != nil {
		return err
	}
	s.Volume, s.key = root.ID, s.cluster.Key()+".mirror"
	_, err = s.cluster.Eggs(ctx, "key", "make", "--role", "client", "--volume", s.Path, "mirror", "-o", s.key)
	return err
}

func (s *site) endpoints() []int {
	all := []int{s.machine}
	for _, n := range s.cluster.Nodes() {
		all = append(all, n.Net)
	}
	return all
}

// command is a process of `eggs mirror`.
type command struct {
	*procs.Process
	line, log string
}

func (c *command) failure(what string) error {
	return fmt.Errorf("eggs mirror %s %s (%v):\n%s", c.line, what, c.Err(), procs.LogTail(c.log))
}

func (c *command) kill() {
	c.Signal(syscall.SIGKILL)
	<-c.Done()
}

// wait waits for the command's end, which must be a failure if and only if it was fenced.
func (c *command) wait(ctx context.Context, fenced bool) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(mirrorLimit):
		return c.failure("does not end")
	case <-c.Done():
	}
	switch exit, _ := errors.AsType[*exec.ExitError](c.Err()); {
	case fenced && (exit == nil || exit.ExitCode() != exitFenced):
		return c.failure("was fenced, and has another exit code")
	case !fenced && c.Err() != nil:
		return c.failure("failed")
	}
	return nil
}

// startCommand starts `eggs mirror VERB VOLUME ARGS` on a site's machine.
func (m *mirrorRun) startCommand(s *site, verb string, args ...string) (c *command, err error) {
	args = append([]string{verb, s.Path}, args...)
	c = &command{line: strings.Join(args, " ")}
	c.log = filepath.Join(m.o.Out, fmt.Sprintf("mirror%02d-%s.log", len(m.commands)+1, verb))
	if c.Process, err = s.cluster.StartEggs(s.machine, c.log, append([]string{"mirror"}, args...)...); err == nil {
		m.commands = append(m.commands, c)
	}
	return c, err
}

func (m *mirrorRun) runCommand(ctx context.Context, s *site, verb string, args ...string) error {
	c, err := m.startCommand(s, verb, args...)
	if err != nil {
		return err
	}
	return c.wait(ctx, false)
}

// follow makes one site the replica of the other.
func (m *mirrorRun) follow(ctx context.Context, replica, source *site) error {
	return m.runCommand(ctx, replica, "follow", strings.Join(source.cluster.Addrs(), ",")+"/")
}

// startMirror starts `eggs mirror run` at the replica, as the present mirror.
func (m *mirrorRun) startMirror(flags ...string) (err error) {
	flags = append(flags, "--source-key-file", m.source.key, "--every", mirrorPeriod)
	m.mirror, err = m.startCommand(m.replica, "run", flags...)
	return err
}

func (m *mirrorRun) runOnce(ctx context.Context) error {
	return m.runCommand(ctx, m.replica, "run", "--source-key-file", m.source.key, "--once")
}

// startSites starts both clusters in one network.
func (m *mirrorRun) startSites(ctx context.Context, data string) error {
	cfg := cluster.Config{
		Bin: m.o.Bin, Nodes: m.o.Nodes, Network: true, Args: []string{"--block-services", "3", "--gc-interval", "5s"},
	}
	for _, name := range []string{"a", "b"} {
		cfg.Dir = filepath.Join(data, name)
		c, err := cluster.New(cfg)
		if err != nil {
			return err
		}
		m.sites = append(m.sites, &site{
			Path: mirrorVolume, Recorder: m.rec, Seed: m.o.Seed, Pace: m.o.Pace, cluster: c,
		})
		cfg.Beside = c
	}
	m.source, m.replica = m.sites[0], m.sites[1]
	var wg sync.WaitGroup
	errs := make([]error, len(m.sites))
	for i, s := range m.sites {
		wg.Go(func() { errs[i] = s.start(ctx) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// closeSites ends all processes. It keeps the nodes' data and logs unless the run has passed.
func (m *mirrorRun) closeSites(data string) {
	for _, c := range m.commands {
		c.kill()
	}
	for _, site := range slices.Backward(m.sites) {
		if c := site.Client; c != nil {
			_ = c.Close()
		}
		site.cluster.Close()
	}
	if m.rep.Passed && !m.o.Keep {
		_ = os.RemoveAll(data)
	}
}
