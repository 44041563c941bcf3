package filecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/mount/mountctl"
)

// warmAtOnce is how many files a mount is asked for at a time: as many as it fetches.
const warmAtOnce = 4

func warmCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "warm PATH…", Short: "prefetch files into the cache of their mount",
		Args: cli.Args(cobra.MinimumNArgs(1)),
		Long: `warm copies files into a mount's local disk cache (eggsfuse --cache-dir) and returns when all
are cached, so that a job started afterwards reads nothing from the cluster. Files that are
already cached are verified, unless that was done since the mount started.

PATH is a file or a directory on a mount; directories are warmed recursively. Read permission
is sufficient. Files of up to 16 KiB are skipped.

` + cli.ExitCodes,
		Example: "  eggs warm /mnt/eggs/datasets/train && ./train.py /mnt/eggs/datasets/train",
		RunE:    func(cmd *cobra.Command, paths []string) error { return warm(cmd.Context(), o, paths) },
	}
}

// warming is the files that are to be in a cache.
type warming struct {
	mount uint64 // the device of the mount
	files []warmFile
	sizes int64
	bad   []error // files that cannot be looked at

	mu   sync.Mutex
	have int64
	show func(done float64)
}

type warmFile struct {
	path string
	size int64
}

func warm(ctx context.Context, o *cli.Options, paths []string) error {
	var w warming
	for _, p := range paths {
		if err := w.find(ctx, p); err != nil {
			return err
		}
	}
	if err := w.plan(); err != nil {
		return err
	}
	all := len(w.files) + len(w.bad)
	show, stop := cli.Fraction(o, "warm")
	w.show = show
	var g errgroup.Group
	g.SetLimit(warmAtOnce)
	failed := make([]error, len(w.files))
	for i, f := range w.files {
		g.Go(func() error {
			failed[i] = w.fetch(ctx, f)
			return nil
		})
	}
	_ = g.Wait() // the errors are in failed
	stop()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.bad = append(w.bad, slices.DeleteFunc(failed, func(err error) bool { return err == nil })...)
	o.Say("%s in the cache", humanize.IBytes(uint64(w.have)))
	return cli.AllOf(all, w.bad)
}

// find notes the files at a path and below it.
func (w *warming) find(ctx context.Context, path string) error {
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	var at unix.Statfs_t
	if err := unix.Statfs(real, &at); err != nil || at.Type != unix.FUSE_SUPER_MAGIC {
		return fmt.Errorf("%s: not on a mount of EggsFS", cli.Quoted(path))
	}
	return filepath.WalkDir(real, func(p string, d fs.DirEntry, err error) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			w.bad = append(w.bad, err)
			return nil
		}
		if !d.Type().IsRegular() {
			return nil
		}
		st, err := d.Info()
		if err != nil {
			w.bad = append(w.bad, err)
			return nil
		}
		if s, ok := st.Sys().(*syscall.Stat_t); ok {
			if w.mount != 0 && w.mount != s.Dev {
				return cli.Usage(errors.New("warm: the paths are on several mounts: warm one after the other"))
			}
			w.mount = s.Dev
		}
		w.files = append(w.files, warmFile{p, st.Size()})
		w.sizes += st.Size()
		return nil
	})
}

// plan asks the mount for the limits of its cache. It takes out the files that the cache does not keep, and fails when
// it has no space for the others.
func (w *warming) plan() error {
	for _, f := range w.files {
		a, err := ask(f.path)
		if errors.Is(err, syscall.EBUSY) || errors.Is(err, syscall.EACCES) { // another file knows
			continue
		}
		if err != nil {
			return err
		}
		w.files = slices.DeleteFunc(w.files, func(f warmFile) bool {
			if f.size <= a.Tiny {
				w.sizes -= f.size
			}
			return f.size <= a.Tiny
		})
		if w.sizes > a.Capacity {
			return fmt.Errorf("%s are to be warmed, and the cache has %s: eggsfuse's flag --cache-size sets that",
				humanize.IBytes(uint64(w.sizes)), humanize.IBytes(uint64(a.Capacity)))
		}
		return nil
	}
	return nil
}

func ask(path string) (mountctl.Answer, error) {
	f, err := os.Open(path)
	if err != nil {
		return mountctl.Answer{}, err
	}
	defer f.Close()
	a, err := mountctl.Ask(f)
	return a, warmError(path, err)
}

// fetch returns when a file is in the cache.
func (w *warming) fetch(ctx context.Context, file warmFile) error {
	f, err := os.Open(file.path)
	if err != nil {
		return err
	}
	defer f.Close()
	for have := int64(0); ctx.Err() == nil; {
		a, err := mountctl.Ask(f)
		if err != nil {
			return warmError(file.path, err)
		}
		w.progress(a.Have - have)
		if have = a.Have; have >= a.Size {
			return nil
		}
	}
	return ctx.Err()
}

func (w *warming) progress(more int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.have += more
	w.show(float64(w.have) / float64(w.sizes))
}

// warmError says what an answer of the mount means.
func warmError(path string, err error) error {
	for errno, text := range map[syscall.Errno]string{
		syscall.ENOTTY: "its mount has no cache: eggsfuse's flag --cache-dir gives it one",
		syscall.ENODEV: "its mount has no cache: eggsfuse's flag --cache-dir gives it one; its log says why not",
		syscall.EFBIG:  "it is larger than the cache: eggsfuse's flag --cache-size sets that",
		syscall.ENOSPC: "the cache's disk is full or fails, or all copies in it are in use",
		syscall.EBUSY:  "it is being written",
	} {
		if errors.Is(err, errno) {
			return cli.Plain(path+": "+text, err)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", cli.Quoted(path), err)
	}
	return nil
}
