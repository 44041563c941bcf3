// Package devcmd is the command "eggs dev", which runs a local cluster.
package devcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/procs"
)

// Bounds of the development cluster.
const (
	devMaxNodes  = 9                // all on this machine
	devReady     = 90 * time.Second // until every node says ready: long, for a busy machine
	devStop      = 15 * time.Second // until a node that was asked to stop is killed
	devFirstPort = 3447
	devFirstWeb  = 5000
	devMountWait = 30 * time.Second
	devMountPoll = 10 * time.Millisecond // between two reads of the log of a mount that is starting
	devMountStop = 70 * time.Second      // eggsfuse exits within 60 s of its last upload
)

type devCluster struct {
	o     *cli.Options
	nodes int
	data  string
	temp  bool // the data is removed at the end
	mount string
	port  int
	web   int
	bin   string // folder of the binaries
	procs []*procs.Process

	daemon *procs.Process // eggsfuse; nil: nothing is mounted

	changeable string // name of the changeable directory in the root; empty: none

	s3      bool
	gateway *devS3 // nil: none runs
}

func Command(o *cli.Options) *cobra.Command {
	d := &devCluster{o: o}
	cmd := &cobra.Command{
		Use: "dev", Short: "run a local development cluster until Ctrl-C", Args: cli.Args(cobra.NoArgs),
		Long: `dev starts real nodes on loopback, optionally mounts the file system, prints commands
to try, and stops everything on Ctrl-C. With --data the data is kept, and the next
'eggs dev' with the same --data reuses it.

Files are write-once by default. --changeable NAME gives a new cluster the directory /NAME,
in which programs can append to files and modify them. A resumed cluster keeps its directories
and policies as they are. With this flag, dev also prints which directory is for what, and
the remedy when a program first fails to modify a write-once file in a directory.

Exit codes: 0 stopped, 1 failure, 2 usage.`,
		Example: "  eggs dev --nodes 3 --mount /tmp/mnt --changeable work",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseFlags(cmd, "here: see --port and --data", "cluster", "key-file"); err != nil {
				return err
			}
			if cmd.Flags().Changed("changeable") {
				if err := d.checkChangeable(); err != nil {
					return err
				}
			}
			return d.run(cmd.Context())
		},
	}
	cmd.Flags().IntVar(&d.nodes, "nodes", 3, "number of nodes, 1 to 9")
	cmd.Flags().StringVar(&d.data, "data", "",
		"data directory for the nodes (default: a temporary one, removed on exit)")
	cmd.Flags().StringVar(&d.mount, "mount", "", "mount the file system at this path")
	cmd.Flags().StringVar(&d.changeable, "changeable", "",
		"give a new cluster a directory of this `NAME` for changeable files, and explain EROFS")
	cmd.Flags().BoolVar(&d.s3, "s3", false, "also start an S3 gateway, on the port after the last node's")
	cmd.Flags().IntVar(&d.port, "port", devFirstPort, "port of the first node; the others use consecutive ports")
	cmd.Flags().IntVar(&d.web, "http-port", devFirstWeb,
		"port of the first status page; the others use consecutive ports")
	return cmd
}

func (d *devCluster) run(ctx context.Context) (err error) {
	if d.nodes < 1 || d.nodes > devMaxNodes {
		return cli.Usage(fmt.Errorf("--nodes %d: must be 1 to %d", d.nodes, devMaxNodes))
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	d.bin, d.temp = filepath.Dir(self), d.data == ""
	if d.s3 {
		if _, err := d.s3Program(); err != nil {
			return err
		}
	}
	if d.temp {
		if d.data, err = os.MkdirTemp("", "eggs-dev-"); err != nil {
			return err
		}
		defer os.RemoveAll(d.data)
	}
	if d.data, err = filepath.Abs(d.data); err != nil {
		return err
	}
	if err := os.MkdirAll(d.data, 0o755); err != nil {
		return err
	}
	lock, err := d.lockData()
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := d.planChangeable(); err != nil {
		return err
	}
	defer d.stop()
	begin := time.Now()
	if err := d.startNodes(ctx); err != nil {
		return err
	}
	if err := d.waitReady(ctx); err != nil {
		return err
	}
	d.o.Say("%s ready after %s", display.Count(d.nodes, "node"), time.Since(begin).Round(10*time.Millisecond))
	if err := d.ownRoot(ctx); err != nil {
		return err
	}
	layout, err := d.setUpChangeable(ctx)
	if err != nil {
		return fmt.Errorf("--changeable %s: %w", d.changeable, err)
	}
	if d.mount != "" {
		defer func() { err = errors.Join(err, d.unmount()) }() // while the nodes still run
		if err := d.startMount(ctx); err != nil {
			return err
		}
	}
	if d.s3 {
		if err := d.startS3(ctx); err != nil {
			return err
		}
	}
	if layout != nil {
		d.describe(layout)
	} else {
		d.o.Say("by default, files are %s", inspect.FilesPolicyInWords(eggs.FilesPolicy{}, d.command(), "/"))
	}
	d.advise()
	return d.watch(ctx)
}

// lockData refuses a second cluster in the data directory, before it truncates the logs of the first.
func (d *devCluster) lockData() (*os.File, error) {
	dir, err := os.Open(d.data)
	if err == nil && syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == syscall.EWOULDBLOCK {
		dir.Close()
		return nil, fmt.Errorf("--data %s: another 'eggs dev' is running there", d.data)
	}
	return dir, err // where a directory can't be locked, the nodes' own locks still protect the data
}

func (d *devCluster) key() string       { return filepath.Join(d.data, "cluster.key") }
func (d *devCluster) addr(i int) string { return fmt.Sprintf("127.0.0.1:%d", d.port+i) }

func (d *devCluster) startNodes(ctx context.Context) error {
	for i := range d.nodes {
		dir := filepath.Join(d.data, fmt.Sprintf("node%d", i+1))
		a := []string{
			"--data", dir, "--listen", d.addr(i), "--key-file", d.key(),
			"--http", fmt.Sprintf("127.0.0.1:%d", d.web+i),
			"--failure-domain", fmt.Sprintf("node%d", i+1), // one machine, but three to learn with
		}
		if i > 0 { // also on a later start: the first one may have ended before this node had joined
			a = append(a, "--join", d.addr(0))
		}
		p, err := d.spawn(fmt.Sprintf("node %d", i+1), "eggsnode", d.log(i), a...)
		if err != nil {
			return err
		}
		d.procs = append(d.procs, p)
		if i == 0 {
			if err := p.WaitKey(ctx, d.key(), devReady); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *devCluster) log(i int) string { return filepath.Join(d.data, fmt.Sprintf("node%d.log", i+1)) }

// spawn starts a program from the folder of the binaries. Its log, which may name files, is truncated and made
// private first.
func (d *devCluster) spawn(name, program, log string, a ...string) (*procs.Process, error) {
	if err := cmp.Or(os.WriteFile(log, nil, 0o600), os.Chmod(log, 0o600)); err != nil {
		return nil, err
	}
	return procs.Start(procs.Command{
		Name: name, Path: filepath.Join(d.bin, program), Args: a, Log: log,
		// Ctrl-C is for this process, which stops its children; if it is killed, they stop too.
		Attr: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM},
	})
}

func (d *devCluster) waitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, devReady)
	defer cancel()
	for _, p := range d.procs {
		if err := p.WaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// open connects to this cluster, whichever one the user's settings name.
func (d *devCluster) open(ctx context.Context) (*client.Client, error) {
	o := cli.Options{Cluster: d.addr(0), KeyFile: d.key(), Timeout: d.o.Timeout, Quiet: d.o.Quiet}
	return o.Open(ctx)
}

// ownRoot gives "/" to the user who started the cluster, so that a non-root user can write to it through a mount.
func (d *devCluster) ownRoot(ctx context.Context) error {
	uid, gid := uint32(os.Getuid()), uint32(os.Getgid())
	if uid == 0 {
		return nil
	}
	c, err := d.open(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	a, err := c.Stat(ctx, eggs.Root)
	if err == nil && a.UID == 0 {
		_, err = c.SetAttr(ctx, eggs.Root, client.SetAttr{UID: &uid, GID: &gid})
	}
	return err
}

func (d *devCluster) mountLog() string { return filepath.Join(d.data, "mount.log") }

// startMount starts eggsfuse as a child, so that unmount can wait for it, and returns when the mount answers.
func (d *devCluster) startMount(ctx context.Context) (err error) {
	if d.mount, err = filepath.Abs(d.mount); err != nil {
		return err
	}
	if err := os.MkdirAll(d.mount, 0o755); err != nil && !errors.Is(err, syscall.ENOTCONN) &&
		!errors.Is(err, os.ErrExist) {
		return err
	}
	var addrs []string
	for i := range d.nodes {
		addrs = append(addrs, d.addr(i))
	}
	p, err := d.spawn("the mount", "eggsfuse", d.mountLog(),
		"--foreground", "--key-file", d.key(), strings.Join(addrs, ","), d.mount)
	if err != nil {
		return fmt.Errorf("cannot mount at %s: %w", d.mount, err)
	}
	ctx, cancel := context.WithTimeout(ctx, devMountWait)
	defer cancel()
	for !strings.Contains(procs.LogTail(d.mountLog()), "msg=mounted") {
		select {
		case <-p.Done():
			return fmt.Errorf("cannot mount at %s: %v\n%s", d.mount, p.Err(), procs.LogTail(d.mountLog()))
		case <-ctx.Done():
			p.Stop(devMountStop)
			return fmt.Errorf("cannot mount at %s: %w\n%s", d.mount, ctx.Err(), procs.LogTail(d.mountLog()))
		case <-time.After(devMountPoll):
		}
	}
	d.daemon = p
	return nil
}

// unmount stops eggsfuse, which saves the files that are still open. It fails if that lost data.
func (d *devCluster) unmount() error {
	if d.daemon == nil {
		return nil
	}
	d.daemon.Stop(devMountStop)
	_, err := os.Stat(filepath.Join(d.mount, "probe"))
	if killed := errors.Is(err, syscall.ENOTCONN); killed && syscall.Unmount(d.mount, syscall.MNT_DETACH) != nil {
		if out, err := exec.Command("fusermount3", "-uz", d.mount).CombinedOutput(); err != nil {
			d.o.Say("cannot remove the dead mount at %s: %v: %s", d.mount, err, out)
		}
	}
	if err := d.daemon.Err(); err != nil {
		return fmt.Errorf("the mount at %s ended with %w\n%s", d.mount, err, procs.LogTail(d.mountLog()))
	}
	return nil
}

// command returns the start of an eggs command for this cluster, to be pasted into a shell.
func (d *devCluster) command() string {
	flags := ""
	if d.port != devFirstPort || d.o.Cluster != d.addr(0) { // a variable or the settings file may name another cluster
		flags = " --cluster " + d.addr(0)
	}
	return display.ShellWord(filepath.Join(d.bin, "eggs")) + " --key-file " + display.ShellWord(d.key()) + flags
}

func (d *devCluster) advise() {
	d.o.Say("")
	if d.mount != "" {
		d.o.Say("  files         cp -a /usr/share/doc %[1]s/ && ls %[1]s/doc | head", display.ShellWord(d.mount))
	}
	if d.gateway != nil {
		d.gateway.advise(d.o.Say)
	}
	d.o.Say("  status        %s status", d.command())
	d.o.Say("  status page   http://127.0.0.1:%d/", d.web)
	if d.nodes >= 3 {
		d.o.Say("  break it      kill -9 %d    (kills a node; the cluster keeps working)", d.procs[d.nodes-1].PID())
	}
	d.o.Say("")
	if d.temp {
		d.o.Say("Ctrl-C stops everything, and removes the data in %s.", d.data)
		return
	}
	d.o.Say("Ctrl-C stops everything; the data stays in %s.", d.data)
}

// watch waits for Ctrl-C; it reports a node that exits, and the others keep running.
func (d *devCluster) watch(ctx context.Context) error {
	var gateway, mount <-chan struct{}
	if d.daemon != nil {
		mount = d.daemon.Done()
	}
	if d.gateway != nil {
		gateway = d.gateway.Done()
	}
	var poll <-chan time.Time
	if d.changeable != "" && d.daemon != nil {
		poll = time.Tick(devAdvicePoll)
	}
	advice := adviceReader{log: d.mountLog()}
	ended := make(chan int, len(d.procs))
	for i, p := range d.procs {
		go func() { <-p.Done(); ended <- i }()
	}
	for left := len(d.procs); left > 0; {
		select {
		case <-ctx.Done():
			d.o.Say("stopping")
			return nil
		case <-poll:
			if err := d.relayAdvice(&advice); err != nil {
				poll = nil
				d.o.Say("cannot show the mount's advice any longer: %v", err)
			}
		case <-mount:
			mount = nil
			d.o.Say("the mount at %s ended; the nodes keep running. Its log: %s", d.mount, d.mountLog())
		case <-gateway:
			gateway = nil
			d.o.Say("the S3 gateway ended (%v). Its log: %s", d.gateway.Err(), filepath.Join(d.data, "s3.log"))
		case i := <-ended:
			left--
			d.o.Say("node %d exited (%v); the others keep running. Its log: %s", i+1, d.procs[i].Err(), d.log(i))
		}
	}
	return errors.New("all nodes ended")
}

func (d *devCluster) stop() {
	if d.gateway != nil {
		d.gateway.Stop(devStop)
	}
	var wg sync.WaitGroup
	for _, p := range d.procs {
		wg.Go(func() { p.Stop(devStop) })
	}
	wg.Wait()
}
