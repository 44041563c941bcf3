package eggsfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// maxLinks is how many symlinks a path may lead through, as on Linux.
const maxLinks = 40

// check fails unless a name is one of io/fs. Unlike fs.ValidPath it allows names that are not UTF-8, since files may
// have them.
func check(name string) error {
	if strings.HasPrefix(name, "/") {
		return eggs.E("", eggs.Invalid, "names begin below the root, without a slash")
	}
	for part := range strings.SplitSeq(name, "/") {
		if part == "" || part == ".." || part == "." && name != "." {
			return eggs.E("", eggs.Invalid, `names have no empty part, "." or ".."`)
		}
	}
	return nil
}

// full returns the path of a name from the cluster's root.
func (f *FS) full(name string) string { return path.Join("/", f.root, name) }

// find returns what has a name. With follow it returns what a symlink leads to, instead of the symlink.
func (f *FS) find(name string, follow bool) (client.Attr, error) {
	if err := check(name); err != nil {
		return client.Attr{}, err
	}
	return f.findAt(f.full(name), follow)
}

// describe is find for attributes that the caller of this package sees.
func (f *FS) describe(name string, follow bool) (client.Attr, error) {
	a, err := f.find(name, follow)
	if err != nil {
		return a, err
	}
	return client.WithFreshUsage(f.ctx, f.c, a)
}

// findAt is find for a path from the cluster's root, which may have "..".
func (f *FS) findAt(at string, follow bool) (client.Attr, error) {
	next := at
	for range maxLinks {
		a, err := f.c.Walk(f.ctx, next)
		if err != nil || !follow || a.ID.Kind() != eggs.KindSymlink {
			return a, err
		}
		next = target(next, a.Symlink)
	}
	return client.Attr{}, tooManyLinks(at)
}

func tooManyLinks(at string) error {
	return &eggs.Error{Name: at, Kind: eggs.Loop, Err: errors.New("too many symlinks")}
}

// target returns the path that a symlink at a path leads to. It keeps each "..", since what that means depends on the
// symlinks before it.
func target(at, link string) string {
	if !strings.HasPrefix(link, "/") {
		link = at[:strings.LastIndexByte(at, '/')+1] + link
	}
	parts := slices.DeleteFunc(strings.Split(link, "/"), func(p string) bool { return p == "" || p == "." })
	return "/" + strings.Join(parts, "/")
}

// parent returns the directory that a name is in, or will be, and the name in it.
func (f *FS) parent(name string) (dir eggs.InodeID, last string, err error) {
	if err := check(name); err != nil {
		return 0, "", err
	}
	if name == "." {
		return 0, "", eggs.E("", eggs.Invalid, "the root has no name")
	}
	return f.parentAt(f.full(name))
}

// parentAt is parent for a path as findAt takes it.
func (f *FS) parentAt(at string) (dir eggs.InodeID, last string, err error) {
	slash := strings.LastIndexByte(at, '/')
	above, last := at[:slash], at[slash+1:]
	if above == "" {
		return client.RootOf(f.c), last, nil
	}
	a, err := f.findAt(above, true)
	if err == nil && !a.ID.IsDir() {
		err = &eggs.Error{Name: above, Kind: eggs.NotDir}
	}
	return a.ID, last, err
}

// EvalSymlinks returns the name, without symlinks, of what a path leads to. The path may be written as the target of a
// symlink is: with "..", and with a slash in front if it begins at the cluster's root.
func (f *FS) EvalSymlinks(link string) (string, error) {
	at, err := f.eval(link)
	if err != nil {
		return "", f.fail("lstat", link, err)
	}
	switch name, inside := strings.CutPrefix(at, f.full(".")); {
	case name == "":
		return ".", nil
	case f.root == "":
		return name, nil
	case inside && name[0] == '/':
		return name[1:], nil
	}
	return "", f.fail("lstat", link, &eggs.Error{
		Name: at, Kind: eggs.Invalid, Err: errors.New("this is not below " + f.full(".")),
	})
}

// eval follows a path part by part. The part that it has followed, at, has no symlinks.
func (f *FS) eval(link string) (string, error) {
	at, dir, links := f.full("."), true, 0
	if strings.HasPrefix(link, "/") {
		at = "/"
	}
	if snapshot, ok := f.c.(realPather); ok {
		return snapshot.RealPath(f.ctx, strings.TrimSuffix(at, "/")+"/"+strings.TrimPrefix(link, "/"))
	}
	todo := strings.Split(link, "/")
	var ids []eggs.InodeID // of the last parts of at, as far as they are known
	for len(todo) > 0 {
		part := todo[0]
		todo = todo[1:]
		switch {
		case !dir:
			return "", &eggs.Error{Name: at, Kind: eggs.NotDir}
		case part == "" || part == ".":
			continue
		case part == "..":
			at = path.Dir(at)
			ids = ids[:max(len(ids)-1, 0)]
			continue
		}
		next := path.Join(at, part)
		a, err := f.step(ids, next)
		if err != nil {
			return "", err
		}
		if a.ID.Kind() != eggs.KindSymlink {
			at, dir = next, a.ID.IsDir()
			ids = append(ids, a.ID)
			continue
		}
		if links++; links > maxLinks {
			return "", tooManyLinks(next)
		}
		if strings.HasPrefix(a.Symlink, "/") {
			at, ids = "/", nil
		}
		todo = append(strings.Split(a.Symlink, "/"), todo...)
	}
	return at, nil
}

// step is Walk for a path whose directory is the last of dirs. Unless that is empty, it takes one lookup.
func (f *FS) step(dirs []eggs.InodeID, at string) (client.Attr, error) {
	if len(dirs) == 0 {
		return f.c.Walk(f.ctx, at)
	}
	e, err := f.c.Lookup(f.ctx, dirs[len(dirs)-1], path.Base(at))
	if err != nil {
		return client.Attr{}, &eggs.Error{Op: "eggsfs.EvalSymlinks", Name: at, Err: err}
	}
	return *e.Attr, nil
}

// fail makes an error of package os.
func (f *FS) fail(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: f.reason(err, name)}
}

// failLink is fail for operations with two names.
func (f *FS) failLink(op, old, name string, err error) error {
	if err == nil {
		return nil
	}
	return &os.LinkError{Op: op, Old: old, New: name, Err: f.reason(err, old, name)}
}

// reason shortens an error about a path to what is wrong. If the path is not one of the names, it is part of the error.
// Errors about the cluster keep every step, for its operator. Once the context has ended, that is the reason.
func (f *FS) reason(err error, names ...string) error {
	kind, over := eggs.KindOf(err), f.ctx.Err()
	switch kind {
	case eggs.NotExist, eggs.Exist, eggs.NotDir, eggs.IsDir, eggs.NotEmpty, eggs.NameTooLong, eggs.Invalid,
		eggs.CrossDir, eggs.Loop, eggs.Conflict, eggs.Quota, eggs.Permission, eggs.NoSpace:
	case eggs.ReadOnly:
		if over != nil { // which closed the file
			return over
		}
	case eggs.Indeterminate:
		if over != nil {
			return fmt.Errorf("%w: %w", over, kind)
		}
		return err
	default:
		if over != nil {
			return over
		}
		return err
	}
	e := &eggs.Error{Kind: kind}
	for ; err != nil && e.Err == nil; err = errors.Unwrap(err) {
		switch x := err.(type) {
		case *eggs.Error:
			if e.Name == "" && strings.HasPrefix(x.Name, "/") {
				e.Name = x.Name
			}
		case eggs.Kind:
		default:
			e.Err = errors.New(err.Error())
		}
	}
	if slices.ContainsFunc(names, func(n string) bool { return f.full(n) == e.Name }) {
		e.Name = ""
	}
	return e
}
