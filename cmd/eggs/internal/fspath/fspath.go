// Package fspath resolves the paths in the file system that a user gives on the command line, as the kernel would, and
// attaches them to errors. It is not for local paths, and changes nothing.
package fspath

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// Clean fails unless p is absolute. It returns p without empty parts and "." but with "..": after a symlink this is
// the parent of the directory that the symlink leads to, which only the cluster knows.
func Clean(p string) (string, error) {
	switch {
	case p == "":
		return "", SyntaxError{errors.New("an empty path: paths are absolute in the file system, as /data/x")}
	case p[0] != '/':
		return "", SyntaxError{RelativeError{p}}
	}
	var names []string
	for name := range strings.SplitSeq(p, "/") {
		if name != "" && name != "." {
			names = append(names, name)
		}
	}
	return "/" + strings.Join(names, "/"), nil
}

// Join is the path of a name in the directory at p.
func Join(p, name string) string { return strings.TrimSuffix(p, "/") + "/" + name }

// Name returns the name of a path for package eggsfs: without a slash in front, and without "..".
func Name(fsys *eggsfs.FS, p string) (string, error) {
	p, err := Clean(p)
	if err != nil || p == "/" {
		return ".", err
	}
	up := strings.LastIndex(p+"/", "/../")
	if up < 0 {
		return p[1:], nil
	}
	above, err := fsys.EvalSymlinks(p[:up+len("/..")])
	return path.Join(above, p[up+len("/.."):]), ErrorFromFS(err)
}

// EntryName is Name for what is to be made, moved or removed. It fails for the root and for paths that end with "..".
func EntryName(fsys *eggsfs.FS, p string) (string, error) {
	p, err := Clean(p)
	if err != nil {
		return "", err
	}
	if p == "/" || strings.HasSuffix(p, "/..") {
		return "", SyntaxError{fmt.Errorf("%s: this command needs a name below the root", display.Quote(p))}
	}
	return Name(fsys, p)
}

// CheckNoDots fails if one of the paths, absolute or not, ends with the name "." or "..". Whoever writes "DIR/." means
// the content of DIR, so DIR itself must be neither removed nor moved.
func CheckNoDots(paths ...string) error {
	for _, p := range paths {
		if name := path.Base(p); p != "" && (name == "." || name == "..") {
			return SyntaxError{fmt.Errorf(`%s: "." and ".." are neither removed nor moved: name the directory`,
				display.Quote(p))}
		}
	}
	return nil
}

// SourceName is EntryName for what is to be moved or removed. It fails with Kind NotDir for a final slash after
// anything but a directory. A symlink to a directory is none, since the symlink itself would be affected.
func SourceName(fsys *eggsfs.FS, p string) (string, error) {
	name, err := EntryName(fsys, p)
	if err != nil || !strings.HasSuffix(p, "/") {
		return name, err
	}
	info, err := fsys.Lstat(name)
	if err == nil && !info.IsDir() {
		err = eggs.NotDir
	}
	return name, ErrorAt(p, err)
}

// Destination returns the new name of something that is called name and goes to p: it keeps its name in p if p is a
// directory, or a symlink to one, and becomes p otherwise. It applies CheckNew.
func Destination(fsys *eggsfs.FS, p, name string) (string, error) {
	at, err := destination(fsys, p, name)
	if err != nil {
		return "", err
	}
	return at, CheckNew(fsys, at)
}

func destination(fsys *eggsfs.FS, p, name string) (string, error) {
	at, err := Name(fsys, p)
	if err != nil {
		return "", err
	}
	info, err := fsys.Stat(at)
	switch {
	case err == nil && info.IsDir():
		if err := eggs.CheckName(name); err != nil { // such as that of a symlink to ".."
			return "", ErrorAt(p, err)
		}
		return strings.TrimPrefix(at+"/"+name, "./"), nil
	case err != nil && eggs.KindOf(err) != eggs.NotExist:
		return "", ErrorFromFS(err)
	case strings.HasSuffix(p, "/"), strings.HasSuffix(p, "/."):
		return "", &eggs.Error{Op: "eggs", Name: p, Kind: eggs.NotDir}
	}
	return EntryName(fsys, p)
}

// Attr returns the attributes of what a path leads to.
func Attr(fsys *eggsfs.FS, p string) (client.Attr, error) {
	name, err := Name(fsys, p)
	if err != nil {
		return client.Attr{}, err
	}
	info, err := fsys.Stat(name)
	if err != nil {
		return client.Attr{}, ErrorFromFS(err)
	}
	return *info.Sys().(*client.Attr), nil
}
