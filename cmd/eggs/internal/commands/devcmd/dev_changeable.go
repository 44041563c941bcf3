package devcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// devLayout is the current state of the root and of the directory that --changeable names. The user of a resumed
// cluster may have changed both.
type devLayout struct {
	entry                         eggs.InodeID // what has the directory's name; zero: nothing
	rootChangeable, dirChangeable bool
}

// checkChangeable validates --changeable before anything is started. It accepts "/work/" for "work".
func (d *devCluster) checkChangeable() error {
	if strings.HasPrefix(d.changeable, "-") {
		return cli.Usage(fmt.Errorf("--changeable needs a NAME, and got the flag %q", d.changeable))
	}
	name := strings.Trim(d.changeable, "/")
	if err := eggs.CheckName(name); err != nil {
		return cli.Usage(fmt.Errorf("--changeable %q: must name a directory in the root: %w", d.changeable, err))
	}
	if name == fileattr.SnapshotDir {
		return cli.Usage(errors.New("--changeable .snapshot: mounts reserve this name for snapshots"))
	}
	d.changeable = name
	return nil
}

// pendingFile exists from before a cluster's first start until it has its changeable directory. It distinguishes a
// first start that failed or was interrupted from a cluster whose user has removed the directory.
func (d *devCluster) pendingFile() string { return filepath.Join(d.data, "changeable.pending") }

// planChangeable creates pendingFile if the cluster is new. A start without --changeable cancels the plan, because the
// user may then create a directory of that name.
func (d *devCluster) planChangeable() error {
	if d.changeable == "" {
		return os.RemoveAll(d.pendingFile())
	}
	_, err := os.Stat(filepath.Join(d.data, "node1", "node.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return os.WriteFile(d.pendingFile(), nil, 0o644)
	}
	return err
}

// setUpChangeable creates the directory of a new cluster, and returns the layout. That is nil without --changeable.
func (d *devCluster) setUpChangeable(ctx context.Context) (*devLayout, error) {
	if d.changeable == "" {
		return nil, nil
	}
	c, err := d.open(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if err := d.createIfPending(ctx, c); err != nil {
		return nil, err
	}
	return readDevLayout(ctx, c, d.changeable)
}

// createIfPending is idempotent, so the next start completes an interrupted call.
func (d *devCluster) createIfPending(ctx context.Context, c *client.Client) error {
	_, err := os.Stat(d.pendingFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	owner := client.CreateOptions{Mode: 0o755, UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}
	if _, err := c.Mkdir(ctx, eggs.Root, d.changeable, owner); err != nil && !errors.Is(err, eggs.Exist) {
		return err
	}
	dir, err := c.Lookup(ctx, eggs.Root, d.changeable)
	if err != nil {
		return err
	}
	if err := c.SetPolicy(ctx, dir.Target, &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}, 0); err != nil {
		return err
	}
	return os.Remove(d.pendingFile())
}

func readDevLayout(ctx context.Context, c *client.Client, name string) (*devLayout, error) {
	root, err := c.FreshPolicies(ctx, eggs.Root)
	if err != nil {
		return nil, err
	}
	entry, err := c.Lookup(ctx, eggs.Root, name)
	if err != nil && !errors.Is(err, eggs.NotExist) {
		return nil, err
	}
	layout := &devLayout{entry: entry.Target, rootChangeable: root.Files.Changeable}
	if layout.entry.IsDir() {
		dir, err := c.FreshPolicies(ctx, layout.entry)
		if err != nil {
			return nil, err
		}
		layout.dirChangeable = dir.Files.Changeable
	}
	return layout, nil
}

// describe prints which directory is for what, and how to get a changeable one if there is none.
func (d *devCluster) describe(layout *devLayout) {
	root, dir := filepath.Join("/", d.mount), filepath.Join("/", d.mount, d.changeable)
	d.o.Say("")
	d.describeDir(root, layout.rootChangeable)
	if layout.entry.IsDir() {
		d.describeDir(dir, layout.dirChangeable)
	}
	if layout.rootChangeable || layout.dirChangeable {
		return
	}
	target := display.ShellWord("/" + d.changeable)
	switch {
	case layout.entry == 0:
		d.o.Say("  changeable    %s does not exist in this resumed cluster. To create it:", dir)
		d.o.Say("                %s mkdir %s", d.command(), target)
	case layout.entry.IsDir():
		d.o.Say("                To make it changeable:")
	default:
		d.o.Say("  changeable    %s is not a directory. To make a directory changeable:", dir)
		target = "DIRECTORY"
	}
	d.o.Say("                %s policy set %s files=changeable", d.command(), target)
}

func (d *devCluster) describeDir(path string, changeable bool) {
	if changeable {
		d.o.Say("  changeable    %s", path)
		d.o.Say("                for projects and logs: '>> log', git and SQLite work here")
		return
	}
	d.o.Say("  write-once    %s", path)
	d.o.Say("                for data sets and archives: files can be replaced, but not modified")
}
