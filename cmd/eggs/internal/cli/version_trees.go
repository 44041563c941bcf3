package cli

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
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/display"
)

// VersionTree is the tree in which undelete and snapshots find their paths.
type VersionTree struct {
	undelete.Tree
	Client  *client.Client // nil without a key
	IsLocal bool           // its paths are this machine's
}

var mountsTree = VersionTree{Tree: keyless.Tree{}, IsLocal: true}

func ClusterTree(c *client.Client) VersionTree {
	return VersionTree{Tree: c.VersionTree(), Client: c}
}

// Clean checks a path of the command line.
func (t VersionTree) Clean(p string) (string, error) {
	if t.IsLocal {
		return p, nil
	}
	return fspath.Clean(p)
}

// ErrorAt adds the path that the error of an operation is about.
func (t VersionTree) ErrorAt(op, p string, err error) error {
	if !t.IsLocal {
		return ErrorAt(p, err)
	}
	if _, ok := err.(*eggs.Error); ok && PathKinds[eggs.KindOf(err)] { // its objects are ids
		kind := eggs.KindOf(err)
		err = plainError{cmp.Or(CauseText(err, kind), kind.String()), err}
	}
	return keyless.Fail(op, p, err)
}

// VersionsCommand is what undelete and snapshots do with their paths.
type VersionsCommand func(ctx context.Context, t VersionTree, paths []string) error

// InCluster is the RunE of such a command for paths in the cluster.
func (run VersionsCommand) InCluster(o *Options) runFunc {
	return WithClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
		return run(ctx, ClusterTree(c), paths)
	})
}

// OnMounts is how such a command takes paths on a mount. It uses a key that may change them.
func (run VersionsCommand) OnMounts(o *Options) runFunc {
	return func(cmd *cobra.Command, a []string) error {
		if o.MissingKey() == nil {
			if tree, ok := o.openMounted(cmd, a); ok {
				defer CloseClient(tree.Client)
				return run(cmd.Context(), tree, a)
			} else if AsksForKey(cmd) {
				return ErrNotThroughMount
			}
			o.Say("note: the key is not used, since it cannot change these paths")
		}
		withoutKey := func(ctx context.Context, paths []string) error { return run(ctx, mountsTree, paths) }
		return o.OnMounts(withoutKey)(cmd, a)
	}
}

// leaveRemovedDirectory makes relative paths lead through the working directory's name, if that directory was removed.
func (o *Options) leaveRemovedDirectory(paths []*string) {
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
	o.Say("note: the working directory was removed; after its restore, run: cd %s", display.ShellWord(was))
	for _, p := range paths {
		if *p != "" && !path.IsAbs(*p) {
			*p = up + path.Join(down, *p)
		}
	}
}

// openMounted connects to the cluster on whose mount some local paths are. It reports false unless they are all on one,
// and the key may change them.
func (o *Options) openMounted(cmd *cobra.Command, paths []string) (_ VersionTree, ok bool) {
	ctx, table := cmd.Context(), mountpath.Read(MountTable)
	at, device, ok := keyless.Locate(table, paths[0])
	for _, p := range paths[1:] {
		_, other, _ := keyless.Locate(table, p)
		ok = ok && other == device
	}
	if !ok {
		return VersionTree{}, false
	}
	c, seeds, err := o.connectMounted(cmd, at)
	if err != nil {
		return VersionTree{}, false
	}
	source := strings.Split(at.Addresses, ",")
	_, reaches := mountedBase(ctx, c, at)
	if !reaches || c.HasReaderKey() || !nodeaddr.ClusterOf(c.Routes(), seeds).Includes(source) {
		c.Close()
		return VersionTree{}, false
	}
	return VersionTree{Tree: mountedTree{c.VersionTree(), device}, Client: c, IsLocal: true}, true
}

// connectMounted connects to the cluster of a mount, unless --cluster names one. It returns the addresses that it used.
func (o *Options) connectMounted(cmd *cobra.Command, at mountpath.Location) (*client.Client, []string, error) {
	seeds := strings.Split(at.Addresses, ",")
	if len(nodeaddr.ClusterOf(nil, seeds)) == 0 {
		return nil, nil, errors.New("the option fsname hides the addresses of the mount")
	}
	if cmd.Flags().Changed("cluster") {
		seeds = strings.Split(o.Cluster, ",")
	}
	c, err := client.Open(cmd.Context(), client.Config{Addrs: seeds, KeyFile: o.KeyFile, Timeout: o.Timeout})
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
	id, isPresent := DirectoryOf(st.Ino)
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
