package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/eggs"
	"eggsfs/internal/client/private"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/display"
)

// versionTree is the tree in which undelete and snapshots find their paths.
type versionTree struct {
	undelete.Tree
	c       *client.Client // nil without a key
	isLocal bool           // its paths are this machine's
}

var mountsTree = versionTree{Tree: keyless.Tree{}, isLocal: true}

func clusterTree(c *client.Client) versionTree {
	return versionTree{Tree: private.MaintenanceOf(c).Versions(), c: c}
}

// clean checks a path of the command line.
func (t versionTree) clean(p string) (string, error) {
	if t.isLocal {
		return p, nil
	}
	return fspath.Clean(p)
}

// errorAt adds the path that the error of an operation is about.
func (t versionTree) errorAt(op, p string, err error) error {
	if !t.isLocal {
		return errorAt(p, err)
	}
	if _, ok := err.(*eggs.Error); ok && pathKinds[eggs.KindOf(err)] { // its objects are ids
		kind := eggs.KindOf(err)
		err = plainError{cmp.Or(causeText(err, kind), kind.String()), err}
	}
	return keyless.Fail(op, p, err)
}

// versionsCommand is what undelete and snapshots do with their paths.
type versionsCommand func(ctx context.Context, t versionTree, paths []string) error

// inCluster is the RunE of such a command for paths in the cluster.
func (run versionsCommand) inCluster(o *options) runFunc {
	return withClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
		return run(ctx, clusterTree(c), paths)
	})
}

// onMounts is how such a command takes paths on a mount. It uses a key that may change them.
func (run versionsCommand) onMounts(o *options) runFunc {
	return func(cmd *cobra.Command, a []string) error {
		if o.missingKey() == nil {
			if tree, ok := o.openMounted(cmd, a); ok {
				defer closeClient(tree.c)
				return run(cmd.Context(), tree, a)
			} else if asksForKey(cmd) {
				return errNotThroughMount
			}
			o.say("note: the key is not used, since it cannot change these paths")
		}
		withoutKey := func(ctx context.Context, paths []string) error { return run(ctx, mountsTree, paths) }
		return o.onMounts(withoutKey)(cmd, a)
	}
}

// leaveRemovedDirectory makes relative paths lead through the working directory's name, if that directory was removed.
func (o *options) leaveRemovedDirectory(paths []*string) {
	was := os.Getenv("PWD")
	if _, err := unix.Getwd(); err != unix.ENOENT || !path.IsAbs(was) {
		return
	}
	up, down := "", ""
	for dir := path.Clean(was); dir != "/"; dir = path.Dir(dir) {
		up, down = up+"../", path.Join(path.Base(dir), down)
		var reached, named unix.Stat_t
		if unix.Stat(up, &reached) == nil && unix.Stat(path.Dir(dir), &named) == nil && reached.Ino == named.Ino {
			break
		}
	}
	o.say("note: the working directory was removed; after its restore, run: cd %s", display.ShellWord(was))
	for _, p := range paths {
		if *p != "" && !path.IsAbs(*p) {
			*p = up + path.Join(down, *p)
		}
	}
}

// openMounted connects to the cluster on whose mount some local paths are. It reports false unless they are all on one,
// and the key may change them.
func (o *options) openMounted(cmd *cobra.Command, paths []string) (_ versionTree, ok bool) {
	ctx, table := cmd.Context(), mountpath.Read(mountTable)
	at, device, ok := keyless.Locate(table, paths[0])
	for _, p := range paths[1:] {
		_, other, _ := keyless.Locate(table, p)
		ok = ok && other == device
	}
	if !ok {
		return versionTree{}, false
	}
	c, seeds, err := o.connectMounted(cmd, at)
	if err != nil {
		return versionTree{}, false
	}
	source := strings.Split(at.Addresses, ",")
	_, reaches := mountedBase(ctx, c, at)
	if !reaches || private.Of(c).HasReaderKey() || !nodeaddr.ClusterOf(c.Routes(), seeds).Includes(source) {
		c.Close()
		return versionTree{}, false
	}
	return versionTree{Tree: mountedTree{private.MaintenanceOf(c).Versions(), device}, c: c, isLocal: true}, true
}

// connectMounted connects to the cluster of a mount, unless --cluster names one. It returns the addresses that it used.
func (o *options) connectMounted(cmd *cobra.Command, at mountpath.Location) (*client.Client, []string, error) {
	seeds := strings.Split(at.Addresses, ",")
	if len(nodeaddr.ClusterOf(nil, seeds)) == 0 {
		return nil, nil, errors.New("the option fsname hides the addresses of the mount")
	}
	if cmd.Flags().Changed("cluster") {
		seeds = strings.Split(o.cluster, ",")
	}
	c, err := client.Open(cmd.Context(), client.Config{Addrs: seeds, KeyFile: o.keyFile, Timeout: o.timeout})
	return c, seeds, err
}

// mountedTree is the tree of a key with the paths of a mount. The kernel resolves them.
type mountedTree struct {
	undelete.ClusterTree
	device uint64
}

func (mountedTree) Resolve(_ context.Context, p string, _ eggs.Time) (string, error) { return p, nil }

func (t mountedTree) Existing(_ context.Context, p string) (undelete.Dir, error) {
	var st unix.Stat_t
	err := unix.Stat(p, &st)
	id, isPresent := directoryOf(st.Ino)
	switch {
	case err != nil:
	case st.Mode&unix.S_IFMT != unix.S_IFDIR:
		err = unix.ENOTDIR
	case st.Dev != t.device || !isPresent:
		err = eggs.E("", eggs.Invalid, "it is not in the present tree of the mount")
	default:
		return t.Dir(id), nil
	}
	return nil, keyless.Fail("open", p, err)
}
