package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"io/fs"
	"os"
	"path"

	"eggsfs"
)

// copyEnd is the source or the destination of copyFiles.
type copyEnd struct {
	files  fs.FS
	mkdir  func(name string, perm fs.FileMode) error
	create func(name string) (io.WriteCloser, error)
}

func localEnd(dir string) copyEnd {
	return copyEnd{
		files:  os.DirFS(dir),
		mkdir:  func(name string, perm fs.FileMode) error { return os.Mkdir(path.Join(dir, name), perm) },
		create: func(name string) (io.WriteCloser, error) { return os.Create(path.Join(dir, name)) },
	}
}

// copyFiles is the program of the part interfaces that uses a mount or the Go package. It copies a directory's files
// one after the other, between a local directory and the root of the file system.
func copyFiles(args []string) error {
	f := flag.NewFlagSet("copy", flag.ContinueOnError)
	mount := f.String("mount", "", "the mount point; without one, the Go package is used")
	addrs, key := f.String("cluster", "", "for the Go package"), f.String("key-file", "", "for the Go package")
	size := f.Int("buffer", 0, "bytes of each read and write on a mount")
	if err := f.Parse(args); err != nil {
		return err
	}
	verb, local, name := f.Arg(0), localEnd(f.Arg(1)), f.Arg(2)
	remote, move := localEnd(*mount), io.Copy // the manual of the Go package shows io.Copy
	if *mount == "" {
		fsys, err := eggsfs.Config{KeyFile: *key}.Open(context.Background(), *addrs)
		if err != nil {
			return err
		}
		defer fsys.Close()
		remote = copyEnd{fsys, fsys.Mkdir, func(name string) (io.WriteCloser, error) { return fsys.Create(name) }}
	} else {
		buf := make([]byte, *size)
		move = func(w io.Writer, r io.Reader) (int64, error) {
			return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r}, buf)
		}
	}
	if verb == "write" {
		return copyDir(remote, local, name, move)
	}
	return copyDir(local, remote, name, move)
}

func copyDir(to, from copyEnd, dir string, move func(io.Writer, io.Reader) (int64, error)) error {
	return fs.WalkDir(from.files, dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			return to.mkdir(name, 0o755)
		}
		r, err := from.files.Open(name)
		if err != nil {
			return err
		}
		defer r.Close()
		w, err := to.create(name)
		if err != nil {
			return err
		}
		_, err = move(w, r)
		return errors.Join(err, w.Close())
	})
}
