package slowdisk

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	logBytes = 64 << 20 // the smallest log of XFS
	// evictBytes is the size from which Evict takes a file for data. Smaller ones are indexes and the like.
	evictBytes = 100_000

	ioctlFreeze = 0xc0045877 // FIFREEZE
	ioctlThaw   = 0xc0045878 // FITHAW
)

// format makes and mounts the disk's file system.
func (d *Disk) format(ctx context.Context) error {
	cfg := d.set.cfg
	log, options := fmt.Sprint("size=", logBytes), ""
	if cfg.FlashLog {
		f, err := createSparse(filepath.Join(cfg.memoryDir(), d.imageName()+".log"), logBytes)
		if err != nil {
			return err
		}
		defer f.Close()
		l, err := attach(f.Name(), 0)
		if err != nil {
			return err
		}
		options = "logdev=" + l.path()
		log += "," + options
	}
	sector := fmt.Sprint("size=", sectorBytes)
	mkfs := exec.CommandContext(ctx, "mkfs.xfs", "-q", "-K", "-s", sector, "-l", log, d.Device)
	if out, err := mkfs.CombinedOutput(); err != nil {
		return fmt.Errorf("mkfs.xfs %s: %w: %s", d.Device, err, bytes.TrimSpace(out))
	}
	d.Dir = filepath.Join(cfg.Dir, fmt.Sprint("d", d.index))
	return mount(d.Device, d.Dir, "xfs", options)
}

func mount(source, dir, kind, options string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return pathError("mount "+kind+" at", dir, unix.Mount(source, dir, kind, 0, options))
}

// Sync is syncfs(2) of all disks.
func (s *Set) Sync() error {
	return s.eachDir(func(dir string) error { return withFile("sync", dir, unix.Syncfs) })
}

// Checkpoint also writes the metadata that is only in the log, and that XFS would write during a later measurement.
// It freezes the file systems for a moment. Stop their users first: a process that waits for a thaw can't be killed.
func (s *Set) Checkpoint() error {
	return s.eachDir(func(dir string) error {
		return withFile("checkpoint", dir, func(fd int) error {
			if err := freeze(fd); err != nil {
				return err
			}
			return thaw(fd)
		})
	})
}

func freeze(fd int) error { return unix.IoctlSetInt(fd, ioctlFreeze, 0) }

func thaw(fd int) error { return unix.IoctlSetInt(fd, ioctlThaw, 0) }

// Evict drops the disks' large files from the page cache. Their inodes stay cached.
func (s *Set) Evict() error {
	return s.eachDir(func(dir string) error {
		return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				err = withFile("evict", path, evict)
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			return err
		})
	})
}

func evict(fd int) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil || st.Size < evictBytes {
		return err
	}
	return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED)
}

// eachDir calls f for all file systems at the same time.
func (s *Set) eachDir(f func(dir string) error) error {
	var g errgroup.Group
	for _, d := range s.Disks {
		if d.Dir != "" {
			g.Go(func() error { return f(d.Dir) })
		}
	}
	return g.Wait()
}

func withFile(op, path string, f func(fd int) error) error {
	fd, err := open(path, unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return pathError(op, path, f(fd))
}
