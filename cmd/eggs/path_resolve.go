package main

// This file decides what the paths of a command line mean, before the command runs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/eggs"
)

// resolveFirst makes all commands below one resolve their paths. Those that parse their own flags do it themselves.
func (o *options) resolveFirst(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		o.resolveFirst(cmd)
		if inCluster := cmd.RunE; inCluster != nil && !cmd.DisableFlagParsing {
			cmd.RunE = func(cmd *cobra.Command, a []string) error { return o.runResolved(cmd, a, inCluster) }
		}
	}
}

// runResolved runs a command through the mount if that can answer it, so that it prints paths as they were given.
// Otherwise it runs inCluster with paths in the cluster.
func (o *options) runResolved(cmd *cobra.Command, a []string, inCluster runFunc) error {
	a = slices.Clone(a)
	paths := pathsOf(cmd, a)
	if name := commandName(cmd); name == "undelete" || name == "snapshots" {
		o.leaveRemovedDirectory(paths)
	}
	if onMount := o.throughMounts[cmd]; onMount != nil && o.asksMount(cmd, paths) {
		if err := onMount(cmd, a); err != errNotThroughMount {
			return err
		}
	}
	if err := o.resolve(cmd, paths); err != nil {
		return err
	}
	return inCluster(cmd, a)
}

// isRelative leaves out "-", which is never meant as a name.
func isRelative(p string) bool { return p != "" && p != "-" && !path.IsAbs(p) }

// resolve replaces the relative paths on mounts, and refuses the absolute ones that are meant as paths on a mount. It
// connects only if there are some. The command refuses the remaining relative paths.
func (o *options) resolve(cmd *cobra.Command, all []*string) error {
	if len(all) == 0 {
		return nil
	}
	ctx, table := cmd.Context(), mountpath.Read(mountTable)
	paths := slices.DeleteFunc(slices.Clone(all), func(p *string) bool {
		if isRelative(*p) {
			return !keyless.OnMount(table, nearestDirectory(*p).path)
		}
		_, onMount := table.Locate(*p)
		return !onMount || !path.IsAbs(*p)
	})
	if len(paths) == 0 {
		return nil
	}
	c, err := o.open(ctx)
	if err != nil && commandName(cmd) == "mirror run" && path.IsAbs(*paths[0]) { // it waits for the cluster itself
		return nil
	} else if err != nil {
		return err
	}
	defer c.Close()
	r := &resolver{c: c, table: table, dirs: map[string]string{}}
	r.own = nodeaddr.ClusterOf(c.Routes(), strings.Split(o.cluster, ","))
	for _, p := range paths {
		if isRelative(*p) {
			*p, err = r.translate(ctx, *p, takesSymlink(cmd, p == all[0]))
		} else if err = r.examine(ctx, *p, &o.mounted); err != nil && takesRemoved(cmd, p == all[len(all)-1]) {
			o.mounted.refusal, err = err, nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resolver finds the paths of this machine's mounts in a cluster.
type resolver struct {
	c     *client.Client
	own   nodeaddr.Cluster
	table mountpath.Table
	dirs  map[string]string // paths in the cluster, by relative path
}

// localDirectory is an existing directory, and what a path has below it.
type localDirectory struct {
	path, rest string
	inode      uint64 // 0: there is none
}

// nearestDirectory lets the kernel resolve a relative path as far as it can, but not a symlink at its end. The rest
// keeps a final "/" or ".", to which commands give a meaning.
func nearestDirectory(p string) localDirectory {
	dir := strings.TrimRight(p, "/")
	rest := p[len(dir):]
	if name := path.Base(dir); name == "." || name == ".." {
		rest = "/."
	}
	var st unix.Stat_t
	for stat := unix.Lstat; stat(dir, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFDIR; stat = unix.Stat {
		above, name := path.Split(dir)
		if dir == "." || name == ".." { // the cluster could resolve that to something outside of the mount
			return localDirectory{path: dir}
		}
		dir, rest = cmp.Or(strings.TrimRight(above, "/"), "."), "/"+name+rest
	}
	return localDirectory{dir, rest, st.Ino}
}

// checkRest refuses what the cluster would read in another way than the kernel. It would follow a symlink from its own
// root, and has another name for a mount point.
func (r *resolver) checkRest(p string, dir localDirectory, takesSymlink bool) error {
	name, _, goesOn := strings.Cut(strings.TrimPrefix(dir.rest, "/"), "/")
	if name == "" {
		if at, _, _ := keyless.Locate(r.table, dir.path); at.Below == "/" {
			return fmt.Errorf("%s: a mount point: for what is in it, add /. to the path", quoted(p))
		}
	} else if _, err := os.Readlink(dir.path + "/" + name); err == nil && (goesOn || !takesSymlink) {
		return fmt.Errorf("%s: a symlink: name its target, or add /. to the link if that is a directory", quoted(p))
	}
	return nil
}

// translate returns the path in the cluster of a relative path on a mount. It goes by the inode of the directory, since
// the kernel's name for that may be outdated.
func (r *resolver) translate(ctx context.Context, p string, takesSymlink bool) (string, error) {
	dir := nearestDirectory(p)
	if err := r.checkRest(p, dir, takesSymlink); err != nil {
		return "", usageError{err}
	}
	base, known := r.dirs[dir.path]
	if !known {
		at, _, ok := keyless.Locate(r.table, dir.path)
		if dir.inode == 0 || !ok {
			return "", fspath.ErrorAt(p, eggs.NotExist)
		}
		base, ok = mountedBase(ctx, r.c, mountpath.Location{Base: path.Join(at.Base, at.Below), BaseInode: dir.inode})
		why := ""
		if !ok || !r.own.Includes(strings.Split(at.Addresses, ",")) {
			why = "a relative path must be in the present tree of this cluster and key"
		} else if at.ReadOnly {
			why = "a relative path must not be on a read-only mount, which may show the past"
		}
		if at.Below = path.Join(at.Below, dir.rest); why != "" {
			return "", hintedError{usageError{errors.New(quoted(p) + ": " + why)}, []string{r.hint(ctx, p, at)}}
		}
		r.dirs[dir.path] = base
	}
	return cmp.Or(strings.TrimSuffix(base, "/")+dir.rest, "/"), nil
}
