package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"eggsfs/internal/backoff"
)

// interfaces are the names that BENCH_SYSTEMS has for the ways to copy large files.
var interfaces = []string{"mount", "mount4k", "command", "package", "eggss3", "minio"}

// copyShape is a directory of equal files.
type copyShape struct{ files, mib int }

// copyShapes are measured in this order. A short run omits the last one.
var copyShapes = []copyShape{{64, 8}, {4, 128}, {1, 4096}}

// variant is the middle of the keys of the shape's rows, and the name of its directory.
func (s copyShape) variant() string { return "copy" + strconv.Itoa(s.mib) }

// nodeDownDelay lets the cluster notice a dead node, and elect new leaders.
const nodeDownDelay = 8 * time.Second

// copier is one interface, with its servers running.
type copier struct {
	// command returns the program that writes or reads a shape's directory. That is below local, too.
	command func(verb, local string, s copyShape) []string
	system  func() system
	renew   func() error // empties the caches of a mount; nil without one
	rig     *rig         // nil: no node can be down
	isAWS   bool         // the program's own CPU time does not count: it is many times that of the servers
	end     func()
}

// interfaces copies large files from and to a local directory through each interface. That directory is in memory, so
// that it does not share the servers' disk.
func (e *env) interfaces(ctx context.Context, title string) error {
	local, err := os.MkdirTemp("/dev/shm", "eggs-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(local)
	shapes := pick(e, copyShapes, copyShapes[:len(copyShapes)-1])
	for _, s := range shapes {
		if err := s.make(filepath.Join(local, s.variant())); err != nil {
			return err
		}
	}
	chosen := func(name string) bool { return !e.chosen || slices.Contains(e.systems, name) }
	var turns []turn
	for _, name := range interfaces {
		trial := func() error {
			c, err := e.startCopier(ctx, name)
			if err != nil {
				return err
			}
			defer c.end()
			return e.copyShapes(ctx, title, c, local, shapes)
		}
		if chosen(name) {
			onHosts := func() error { return e.onHosts("interfaces", title, trial) }
			turns = append(turns, turn{label: name, build: e.build, run: onHosts})
		}
	}
	e.takeTurns(ctx, title, e.trials, turns)
	return nil
}

// make creates the shape's directory, with random bytes.
func (s copyShape) make(dir string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	random := rand.NewChaCha8([32]byte{byte(s.files)})
	for i := range s.files {
		f, err := os.Create(filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			return err
		}
		_, err = io.CopyN(f, random, int64(s.mib)<<20)
		if f.Close(); err != nil {
			return err
		}
	}
	return nil
}

// copyShapes is one trial: it writes all shapes, reads them, and reads them again with a node down.
func (e *env) copyShapes(ctx context.Context, part string, c *copier, local string, shapes []copyShape) error {
	pass := func(verb, state, label string) error {
		for _, s := range shapes {
			r, err := e.copyOnce(ctx, c, verb, local, s)
			if err != nil {
				return err
			}
			files := fmt.Sprintf("%s of %d MiB%s", plural(s.files, "file"), s.mib, label)
			e.row(c.system(), job{part: part, variant: s.variant() + state, label: files}, verb, []result{r}, nil)
		}
		return nil
	}
	if err := pass("write", "", ""); err != nil {
		return err
	}
	if err := pass("read", "", ""); err != nil || c.rig == nil {
		return err
	}
	c.rig.Node(2).Kill()
	backoff.Sleep(ctx, nodeDownDelay)
	return pass("read", ".down", ", a node down")
}

// copyOnce times one copy. A read is cold, and its result is compared with the source.
func (e *env) copyOnce(ctx context.Context, c *copier, verb, local string, s copyShape) (result, error) {
	dir := local
	syscall.Sync()
	if verb == "read" {
		dir = filepath.Join(local, "read")
		if err := e.prepareRead(c, dir); err != nil {
			return result{}, err
		}
		defer os.RemoveAll(dir)
	}
	e.progressf("%s %s %s", c.system().label, verb, s.variant())
	var cpu time.Duration
	before, began := c.system().cpu(), time.Now()
	err := e.clients.within(func() (err error) {
		_, cpu, err = command(ctx, c.command(verb, dir, s))
		return err
	})
	took, mib := time.Since(began), s.files*s.mib
	if c.isAWS {
		cpu = 0
	}
	r := before.since(c.system(), cpu.Seconds(), mib)
	r.Rate = float64(mib) / took.Seconds()
	if err == nil && verb == "read" {
		_, _, err = command(ctx, []string{"diff", "-r", local + "/" + s.variant(), dir + "/" + s.variant()})
	}
	return r, err
}

// prepareRead empties all caches, and makes the directory that is read to.
func (e *env) prepareRead(c *copier, dir string) error {
	if c.renew != nil {
		if err := c.renew(); err != nil {
			return err
		}
	}
	if err := os.WriteFile("/proc/sys/vm/drop_caches", []byte("1"), 0o200); err != nil {
		return err
	}
	return os.Mkdir(dir, 0o755)
}

func (e *env) startCopier(ctx context.Context, name string) (*copier, error) {
	switch name {
	case "eggss3":
		return e.awsCopier(ctx, e.eggsS3)
	case "minio":
		return e.awsCopier(ctx, e.minioS3)
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	rig, err := e.cluster(ctx, 3)
	if err != nil {
		return nil, err
	}
	c := &copier{rig: rig, end: rig.close}
	c.system = func() system { return system{name: name, label: name + ":", pids: rig.pids} }
	switch name {
	case "command":
		c.command = func(verb, local string, s copyShape) []string {
			return slices.Concat([]string{filepath.Join(e.bin, "eggs")}, rig.ClientFlags(), eggsCopy(verb, local, s))
		}
	case "package":
		c.command = func(verb, local string, s copyShape) []string {
			return slices.Concat([]string{self, "copy"}, rig.ClientFlags(), []string{verb, local, s.variant()})
		}
	default:
		buffer := map[string]int{"mount": 1 << 20, "mount4k": 4 << 10}[name]
		label := fmt.Sprintf("mount, calls of %d KiB:", buffer>>10)
		mount := func() (system, func(), error) { return rig.viaMount(name, label, "--spill-dir", rig.dir) }
		m, err := (&running{mount: mount}).renewable()
		if err != nil {
			rig.close()
			return nil, err
		}
		c.system, c.renew = func() system { return m.system }, m.renew
		c.command = func(verb, local string, s copyShape) []string {
			return []string{self, "copy", "--mount", m.dir, "--buffer", strconv.Itoa(buffer), verb, local, s.variant()}
		}
	}
	return c, nil
}

// eggsCopy returns the arguments of eggs for a copy. A single file is named itself, since that takes another path.
func eggsCopy(verb, local string, s copyShape) []string {
	remote := "/" + s.variant()
	switch {
	case verb == "write" && s.files == 1:
		return []string{"put", local + remote + "/0", remote}
	case verb == "write":
		return []string{"put", "-r", local + remote, remote}
	case s.files == 1:
		_ = os.Mkdir(local+remote, 0o755) // get reports a failure
		return []string{"get", remote, local + remote + "/0"}
	}
	return []string{"get", "-r", remote, local + remote}
}

// awsCopier copies with the AWS command, which transfers ten parts of 8 MiB at a time.
func (e *env) awsCopier(ctx context.Context, start func(context.Context) (*gateway, error)) (*copier, error) {
	program, err := e.program(ctx, "aws", "--version")
	if err != nil {
		return nil, err
	}
	g, err := start(ctx)
	if err != nil {
		return nil, err
	}
	aws := func(args ...string) []string {
		return append([]string{
			"env", "AWS_ACCESS_KEY_ID=" + s3Access, "AWS_SECRET_ACCESS_KEY=" + s3Secret, "AWS_DEFAULT_REGION=us-east-1",
			"AWS_CONFIG_FILE=/dev/null", "AWS_EC2_METADATA_DISABLED=true", "NO_PROXY=*", "no_proxy=*",
			program, "--endpoint-url", g.url, "s3",
		}, args...)
	}
	if _, _, err := command(ctx, aws("mb", "s3://bench")); err != nil {
		g.end()
		return nil, err
	}
	c := &copier{system: func() system { return g.system }, rig: g.rig, isAWS: true, end: g.end}
	c.command = func(verb, local string, s copyShape) []string {
		from, to := filepath.Join(local, s.variant()), "s3://bench/"+s.variant()
		if verb == "read" {
			from, to = to, from
		}
		return aws("cp", "--recursive", "--only-show-errors", from, to)
	}
	return c, nil
}
