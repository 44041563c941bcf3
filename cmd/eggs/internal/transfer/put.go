package transfer

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sync/semaphore"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/fsnode"
)

// Put copies local files and directories into the file system.
type Put struct {
	copier
	Count bool // set before Run: also walk the sources, to tell Progress the total

	fsys    *eggsfs.FS
	sources []string
	to      string
	c       *client.Client
	into    destinations
}

// NewPut prepares a copy of sources to p: into it if it is a directory, else as it. With exclusive, a file that exists
// is an error.
func NewPut(ctx context.Context, c *client.Client, sources []string, p string, exclusive bool) (*Put, error) {
	fsys := eggsfs.New(c).WithContext(ctx)
	at, err := fspath.Name(fsys, p)
	if err != nil {
		return nil, err
	}
	info, err := fsys.Stat(at)
	into := err == nil && info.IsDir()
	if err != nil && len(sources) > 1 {
		return nil, fspath.ErrorFromFS(err)
	}
	if !into && len(sources) > 1 {
		return nil, &eggs.Error{Op: "eggs put", Name: p, Kind: eggs.NotDir}
	}
	t := &Put{fsys: fsys, sources: sources, to: p, c: c}
	t.direction, t.exclusive, t.IntoDir = t, exclusive, into
	return t, nil
}

// Run copies, and returns the errors of the sources that could not be started.
func (t *Put) Run(ctx context.Context, r Reporter) (missing []error) {
	if t.Count {
		go t.countLocal(ctx, r.Progress, t.excludesOf(t.sources[0]))
	}
	s := &cluster{tree: t.c, c: t.c, preserve: t.Preserve, exclusive: t.exclusive}
	s.streams = semaphore.NewWeighted(streamBytes)
	s.survey = lazySurvey(ctx, t.c)
	return t.run(ctx, r, copyFiles, s, t.sources, t.resolve)
}

// resolve finds a source and its destination.
func (t *Put) resolve(from string) (plan, error) {
	fsys, p := t.fsys, t.to
	st, err := os.Stat(from) // a symlink that is named is followed, one that is found is copied
	if err != nil {
		return nil, err
	}
	if parent := strings.TrimRight(p, "/"); st.IsDir() && parent != "" {
		p = parent // the slash asks for a directory
	}
	name := "."
	if !t.IntoDir || !OnlyContent(from) {
		at, err := fspath.Destination(fsys, p, filepath.Base(from))
		if err != nil {
			return nil, err
		}
		p, name = path.Dir("/"+at), path.Base(at)
	}
	dir, err := fspath.Attr(fsys, p)
	if err != nil {
		return nil, err
	}
	source := (&fsnode.Machine{Preserve: t.Preserve, Source: true, AwaitDir: t.AwaitDir}).Named(from, st.IsDir())
	id := dir.ID
	return func(s *cluster) job { return job{source, s.node(&client.Attr{ID: id}, p), name} }, nil
}

// plain keeps the permissions and the modification time. The copy belongs to the current user.
func (*Put) plain(a fsnode.Attrs) *fsnode.Attrs {
	if a.IsSpecial() {
		return nil
	}
	a.Mode, a.UID, a.GID = plainMode(&a), uint32(os.Getuid()), uint32(os.Getgid())
	return &a
}

// plainMode returns the mode of a plain copy between this machine and the cluster.
func plainMode(a *fsnode.Attrs) uint32 {
	if a.IsDir() {
		return a.Mode & (0o777 | syscall.S_ISVTX)
	}
	return a.Mode & 0o777
}

func (*Put) isCurrent(have, want *fsnode.Attrs) bool {
	return have.Size == want.Size && eggs.TimeOf(have.Mtime) == eggs.TimeOf(want.Mtime)
}

func (*Put) resolved()                  {}
func (t *Put) began(dir fsnode.Node)    { t.into.add(dir.(*clusterNode).stored.ID) }
func (*Put) errIsDir(path string) error { return fspath.ErrorAt(path, eggs.IsDir) }

func (t *Put) checkSource(dir fsnode.Node) error {
	if t.into.hasLocal(dir.(*fsnode.Local).Info) {
		return fmt.Errorf("%s: left out, since the copy goes there", display.Quote(dir.Attrs().Path))
	}
	return nil
}

// countLocal finds out how much there is to copy, for the progress.
func (t *Put) countLocal(ctx context.Context, progress Progress, exclude Excludes) {
	for _, from := range t.sources {
		top := ""
		if !OnlyContent(from) {
			top = t.pathIn(nil, filepath.Base(from))
		}
		if real, err := filepath.EvalSymlinks(from); err == nil {
			from = real
		}
		_ = filepath.WalkDir(from, func(p string, e fs.DirEntry, err error) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			below, _ := filepath.Rel(from, p) // it is below
			excluded := err == nil && exclude.match(path.Join("/", top, below)[1:], e.IsDir())
			if excluded && e.IsDir() {
				return fs.SkipDir
			}
			if err != nil || excluded || e.IsDir() {
				return nil // the copy meets the same error
			}
			size := int64(0)
			if st, err := e.Info(); err == nil && e.Type().IsRegular() {
				size = st.Size()
			}
			progress.Want(1, size)
			return nil
		})
	}
	progress.Counted()
}

// smallFile is the size in bytes up to which a file is uploaded without a registration in its directory. That would
// cost as much as the upload, which is too brief to need the protection.
const smallFile = 1 << 20

// IsSmall reports whether a file of that size needs no registration. A negative size is unknown.
func IsSmall(size int64) bool { return size >= 0 && size <= smallFile }
