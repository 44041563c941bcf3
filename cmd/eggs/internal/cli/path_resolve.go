package cli

// This file decides what the paths of a command line mean, before the command runs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/eggs"
)

// ResolveFirst makes all commands below one resolve their paths. Those that parse their own flags do it themselves.
func (o *Options) ResolveFirst(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		o.ResolveFirst(cmd)
		if inCluster := cmd.RunE; inCluster != nil && !cmd.DisableFlagParsing {
			cmd.RunE = func(cmd *cobra.Command, a []string) error { return o.RunResolved(cmd, a, inCluster) }
		}
	}
}

// RunResolved runs a command through the mount if that can answer it, so that it prints paths as they were given.
// Otherwise it runs inCluster with paths in the cluster.
func (o *Options) RunResolved(cmd *cobra.Command, a []string, inCluster runFunc) error {
	a = slices.Clone(a)
	paths := pathsOf(cmd, a)
	if name := CommandName(cmd); name == "undelete" || name == "snapshots" {
		o.leaveRemovedDirectory(paths)
	}
	if err := o.awaitLocal(cmd.Context(), localArguments(cmd, a)); err != nil {
		return err
	}
	if onMount := o.throughMounts[cmd]; onMount != nil && o.asksMount(cmd, paths) && o.mountIsCurrent(cmd, paths) {
		if err := onMount(cmd, a); err != ErrNotThroughMount {
			return err
		}
	}
	if err := o.resolve(cmd, paths); err != nil {
		return err
	}
	return inCluster(cmd, a)
}

// IsRelative leaves out "-", which is never meant as a name.
func IsRelative(p string) bool { return p != "" && p != "-" && !path.IsAbs(p) }

// newResolver returns a resolver for the command's cluster.
func (o *Options) newResolver(ctx context.Context, table mountpath.Table) *Resolver {
	return &Resolver{table: table, open: func() (*client.Client, []string, error) {
		c, err := o.Open(ctx)
		return c, strings.Split(o.Cluster, ","), err
	}}
}

// resolve replaces the relative paths on mounts, and refuses the absolute ones that are meant as paths on a mount. It
// connects only if there are some. The command refuses the remaining relative paths.
func (o *Options) resolve(cmd *cobra.Command, paths []*string) (err error) {
	if len(paths) == 0 {
		return nil
	}
	ctx := cmd.Context()
	r := o.newResolver(ctx, mountpath.Read(MountTable))
	defer r.close()
	for i, p := range paths {
		if IsRelative(*p) && len(r.table) > 0 {
			if *p, err = r.translate(ctx, *p, takesSymlink(cmd, i == 0)); err != nil {
				return err
			}
			continue
		}
		if _, onMount := r.table.Locate(*p); !onMount || !path.IsAbs(*p) {
			continue
		}
		if err := r.connect(); err != nil && CommandName(cmd) == "mirror run" { // it waits for the cluster itself
			return nil
		} else if err != nil {
			return err
		}
		if err := r.examine(ctx, *p, &o.mounted); err != nil && takesRemoved(cmd, i == len(paths)-1) {
			o.mounted.refusal = err
		} else if err != nil {
			return err
		}
	}
	return nil
}

// reached is how far a relative path leads through directories. A symlink at its end is not followed.
type reached struct {
	dir       *localDir
	rest      []string // the names that remain
	atSymlink bool     // the first of those is one
}

func (r *Resolver) reach(ctx context.Context, p string) (to reached, err error) {
	if to.dir, err = r.start(ctx, p); err != nil {
		return to, err
	}
	links := 0
	for to.rest = strings.Split(strings.TrimRight(p, "/"), "/"); len(to.rest) > 0; to.rest = to.rest[1:] {
		f, err := r.lookup(ctx, to.dir, to.rest[0])
		if f.symlink != "" && len(to.rest) > 1 {
			f.dir, err = r.follow(ctx, to.dir, to.rest[0], &links)
		}
		if f.dir == nil {
			to.atSymlink = f.symlink != ""
			return to, err
		}
		to.dir = f.dir
	}
	return to, nil
}

// translate returns the path in the cluster of a relative path on a mount, and any other relative path unchanged. It
// keeps a final "/" or ".", to which commands give a meaning.
func (r *Resolver) translate(ctx context.Context, p string, takesSymlink bool) (string, error) {
	to, err := r.reach(ctx, p)
	if err != nil {
		return "", err
	}
	rest := strings.Join(append([]string{""}, to.rest...), "/") + p[len(strings.TrimRight(p, "/")):]
	if name := path.Base(p); len(to.rest) == 0 && (name == "." || name == "..") {
		rest = "/."
	}
	var at mountpath.Location
	isMountpoint := to.dir.path == to.dir.top && to.dir.localTop == to.dir.mountpoint
	if to.dir.id == 0 {
		var onMount bool
		if at, _, onMount = keyless.Locate(r.table, to.dir.local); !onMount {
			return p, nil
		}
		isMountpoint = at.Below == "/"
	}
	namesSymlink := takesSymlink && strings.Count(rest, "/") == 1
	switch {
	case slices.Contains(to.rest, ".."): // the cluster could resolve that to something outside of the mount
		return "", fspath.ErrorAt(p, eggs.NotExist)
	case isMountpoint && strings.Trim(rest, "/") == "": // the cluster has another name for it
		return "", UsageError{fmt.Errorf("%s: a mount point: for what is in it, add /. to the path", Quoted(p))}
	case to.atSymlink && !namesSymlink: // the cluster would follow it from its own root
		return "", UsageError{fmt.Errorf("%s: a symlink: name its target, or add /. to the link if that is a directory",
			Quoted(p))}
	case to.dir.id != 0:
		return cmp.Or(strings.TrimSuffix(to.dir.path, "/")+rest, "/"), nil
	}
	why := "a relative path must be in the present tree of this cluster and key"
	if at.ReadOnly && r.Own.Includes(strings.Split(at.Addresses, ",")) {
		why = "a relative path must not be on a read-only mount, which may show the past"
	}
	at.Below = path.Join(at.Below, rest)
	return "", hintedError{UsageError{errors.New(Quoted(p) + ": " + why)}, []string{r.Hint(ctx, p, at)}}
}
