package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/durable"
)

// File is a backup in a folder. Only its header was read.
type File struct {
	Path string
	Size int64
	Header
}

// ReadHeader reads the header of the backup at path.
func ReadHeader(path string) (Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return Header{}, err
	}
	defer f.Close()
	var h Header
	_, err = readHeader(f, &h)
	return h, err
}

// List returns the backups in dir whose names begin with prefix, oldest first. It leaves out files that are not
// backups or can't be read.
func List(dir, prefix string) ([]File, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []File
	for _, e := range entries {
		if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		h, err := ReadHeader(path)
		if err != nil {
			continue
		}
		if info, err := e.Info(); err == nil {
			files = append(files, File{path, info.Size(), h})
		}
	}
	slices.SortStableFunc(files, byAge)
	return files, nil
}

func byAge(a, b File) int { return a.Taken.Compare(b.Taken) }

// CheckReplace fails with Kind Exist unless a backup of the cluster may be written to path. It may replace an empty
// file or a backup of the same cluster, and be written to a device or a pipe.
func CheckReplace(path, cluster string) error {
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && (!st.Mode().IsRegular() || st.Size() == 0) {
		return nil
	}
	h, err := ReadHeader(path)
	switch {
	case eggs.KindOf(err) == eggs.Corrupt:
		err = errors.New("it is not a backup and is not replaced: choose another name")
	case err != nil:
		return err
	case h.Cluster != cluster:
		err = fmt.Errorf("it is a backup of cluster %s, not of %s, and is not replaced: choose another name",
			h.Cluster, cluster)
	default:
		return nil
	}
	return &eggs.Error{Op: "backup.Write", Name: path, Kind: eggs.Exist, Err: err}
}

// WriteFile has write make a backup in the file temp, reads it back, and renames it to path if CheckReplace allows
// that. The file and its name are durable when it returns. Only the owner can read the file.
func WriteFile(path, temp string, write func(io.Writer) error) error {
	if err := remove(temp); err != nil { // left by a crash
		return err
	}
	f, err := os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(temp)
	defer f.Close()
	if err := write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	h, _, err := Verify(f)
	if err != nil {
		return err
	}
	if err := CheckReplace(path, h.Cluster); err != nil {
		return err
	}
	if err := os.Rename(temp, path); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// makeDir durably creates a directory that only its owner can enter, unless it exists.
func makeDir(path string) error {
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}
