package ondisk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"eggsfs/jepsen/lossy"
)

// Dir is a directory with disks or other files of a node. Paths are relative to it. A file that the node has removed
// meanwhile gives fs.ErrNotExist.
type Dir struct {
	Path  string
	Lossy *lossy.FS // mounted at Path; nil: none
}

// Files lists the regular files at and below a path, "." for all.
func (d Dir) Files(below string) ([]string, error) {
	if d.Lossy != nil {
		return slices.DeleteFunc(d.Lossy.Files(), func(p string) bool {
			return below != "." && p != below && !strings.HasPrefix(p, below+"/")
		}), nil
	}
	var all []string
	err := filepath.WalkDir(filepath.Join(d.Path, below), func(p string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // erased during the listing, or never there
		}
		if err == nil && e.Type().IsRegular() {
			p, err = filepath.Rel(d.Path, p)
			all = append(all, p)
		}
		return err
	})
	return all, err
}

// content returns the plain file with the content of a path. This process must not use a mount that it serves.
func (d Dir) content(path string) string {
	if d.Lossy != nil {
		return d.Lossy.Content(path)
	}
	return filepath.Join(d.Path, path)
}

// Size returns the size of a file.
func (d Dir) Size(path string) (int64, error) {
	info, err := os.Stat(d.content(path))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// FlipBit flips one bit of a file.
func (d Dir) FlipBit(path string, bit int64) error {
	f, err := os.OpenFile(d.content(path), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], bit/8); err != nil {
		return fmt.Errorf("ondisk: flip a bit of %s: %w", path, err)
	}
	b[0] ^= 1 << (bit % 8)
	if _, err = f.WriteAt(b[:], bit/8); err != nil || d.Lossy == nil {
		return err
	}
	return d.Lossy.Invalidate(path, bit/8)
}

// maxOverhead is how many bytes a disk without blocks may take, for its journal of erasures and its index.
const maxOverhead = 4 << 20

// CheckEmpty fails unless the disks have no blocks and have given their space back. A segment with an unreadable page
// does not count: a node keeps it, since the page may hold a block.
func (d Dir) CheckEmpty() error {
	files, err := d.Files(".")
	if err != nil {
		return err
	}
	var left []string
	taken := map[string]int64{} // by disk
	for _, path := range files {
		if filepath.Base(path) == "identity" {
			taken[filepath.Dir(path)] = 0
		}
	}
	for _, path := range files {
		_, block := blockFileID(path)
		_, segment := segmentSalt(path)
		switch {
		case segment && d.Lossy != nil && d.Lossy.HasLostPage(path):
		case segment || block:
			left = append(left, path)
		default:
			var st syscall.Stat_t
			for disk := range taken {
				if (disk == "." || strings.HasPrefix(path, disk+"/")) && syscall.Stat(d.content(path), &st) == nil {
					taken[disk] += st.Blocks * 512
				}
			}
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("%s has %d block files and segments, such as %s", d.Path, len(left), left[0])
	}
	for disk, bytes := range taken {
		if bytes > maxOverhead {
			return fmt.Errorf("%s has no blocks, but takes %d bytes", filepath.Join(d.Path, disk), bytes)
		}
	}
	return nil
}
