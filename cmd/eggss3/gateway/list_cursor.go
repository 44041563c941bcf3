package gateway

import (
	"context"
	"errors"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// cursor goes through a bucket in byte order of the keys. A directory's key ends with a slash, and what is in it
// follows.
type cursor struct {
	tree
	ahead
	ctx  context.Context
	open []openDir // the directories that it is in; the first is where the prefix leads
	page int       // how many names are read at a time
}

// tree is what a cursor goes through: the current tree, with or without its snapshots.
type tree interface {
	// lookupDir returns the directories with a name, none if there are none. They count as one.
	lookupDir(ctx context.Context, dirs []eggs.InodeID, name string) ([]eggs.InodeID, error)
	// readDir returns about limit names after one, in order. Kind NotExist.
	readDir(ctx context.Context, dirs []eggs.InodeID, after string, limit int) (found []found, end bool, err error)
}

// found is a name in a directory.
type found struct {
	name     string         // as nameOf returns it
	object   bool           // S3 shows the key
	dirs     []eggs.InodeID // what is below the name
	removed  bool           // all of those are removed
	attr     *client.Attr   // what has it now
	below    *reading       // the first names in dirs, if they are being read
	versions []version      // if the tree includes snapshots: its versions, newest first
}

// openDir is a directory of which a cursor has read the names up to one.
type openDir struct {
	dirs  []eggs.InodeID
	path  string  // what the keys in it begin with
	after string  // the last name, as nameOf returns it
	read  []found // what follows
	end   bool    // and nothing after that
	first *reading

	leased string // the name up to which leaseAhead has come
}

// now is the current tree.
type now struct{ c cluster }

func (n now) lookupDir(ctx context.Context, dirs []eggs.InodeID, name string) ([]eggs.InodeID, error) {
	e, err := n.c.Lookup(ctx, dirs[0], name)
	switch kind := eggs.KindOf(err); {
	case err == nil && !e.Target.IsDir(), kind == eggs.NotExist:
		return nil, nil
	case err != nil:
		return nil, err
	}
	return []eggs.InodeID{e.Target}, nil
}

func (n now) readDir(ctx context.Context, dirs []eggs.InodeID, after string, limit int) ([]found, bool, error) {
	entries, end, err := n.c.ReadLeasedDirByName(ctx, dirs[0], after, limit)
	all := make([]found, 0, len(entries))
	for _, e := range entries {
		f := found{name: nameOf(&e), attr: e.Attr, object: e.Attr != nil && isObject(e.Attr)}
		if e.Target.IsDir() {
			f.dirs = []eggs.InodeID{e.Target}
		}
		all = append(all, f)
	}
	return all, end, err
}

// nameOf returns a name as it sorts: that of a directory ends with a slash.
func nameOf(e *client.Entry) string {
	if e.Target.IsDir() {
		return e.Name + "/"
	}
	return e.Name
}

// longest is as long as a name and a slash can be, in bytes.
const longest = eggs.MaxName + 1

// before returns what sorts after all names that sort before name.
func before(name string) string {
	n := len(name) - 1
	if n < 0 || name[n] == 0 {
		return name[:max(n, 0)]
	}
	return upTo(name[:n] + string([]byte{name[n] - 1}))
}

// upTo returns what sorts after all names that begin with start, and before all others that follow.
func upTo(start string) string {
	return start + strings.Repeat("\xff", max(longest-len(start), 0))
}

// openAt returns a cursor to the keys of a bucket that begin with prefix and sort after another one.
func openAt(ctx context.Context, t tree, bucket eggs.InodeID, prefix, after string, page int) (*cursor, error) {
	c := &cursor{tree: t, ctx: ctx, page: page, open: []openDir{{dirs: []eggs.InodeID{bucket}}}}
	cut := strings.LastIndexByte(strings.TrimSuffix(prefix, "/"), '/') + 1
	if there, err := c.descend(prefix[:cut]); !there || err != nil {
		return &cursor{}, err
	}
	c.open = c.open[len(c.open)-1:]
	c.open[0].after = before(prefix[cut:])
	switch {
	case strings.HasPrefix(after, prefix):
		_, err := c.descend(after[cut:])
		return c, err
	case after > prefix:
		return &cursor{}, nil
	}
	return c, nil
}

// descend moves the cursor to after a key, whose part below the innermost directory is given. there: all directories
// of the key are.
func (c *cursor) descend(key string) (there bool, err error) {
	for {
		d := &c.open[len(c.open)-1]
		name, rest, below := strings.Cut(key, "/")
		if !below {
			d.after = name[:min(len(name), longest)]
			return true, nil
		}
		d.after = name[:min(len(name), longest)] + "/"
		if isReserved(name) || eggs.CheckName(name) != nil {
			return false, nil
		}
		dirs, err := c.lookupDir(c.ctx, d.dirs, name)
		if len(dirs) == 0 || err != nil {
			return false, err
		}
		c.enter(d.path+name+"/", dirs, nil)
		key = rest
	}
}

// enter has the cursor go on with what is in a directory.
func (c *cursor) enter(key string, dirs []eggs.InodeID, first *reading) {
	c.open = append(c.open, openDir{dirs: dirs, path: key, first: first})
}

// next returns the next key and what it leads to; nil: there is none.
func (c *cursor) next() (key string, f *found, err error) {
	for len(c.open) > 0 {
		d := &c.open[len(c.open)-1]
		switch {
		case len(d.read) > 0:
			f, d.read = &d.read[0], d.read[1:]
			d.after = f.name
			if (f.object || len(f.dirs) > 0) && !isReserved(strings.TrimSuffix(f.name, "/")) {
				return d.path + d.after, f, nil
			}
		case d.end:
			c.open = c.open[:len(c.open)-1]
		default:
			if d.first != nil {
				d.read, d.end, err = d.first.wait()
				d.first = nil
			} else {
				d.read, d.end, err = c.readDir(c.ctx, d.dirs, d.after, c.page)
			}
			if errors.Is(err, eggs.NotExist) && d.path != "" { // it was removed since
				d.end, err = true, nil
			}
			if err != nil {
				return "", nil, err
			}
		}
	}
	return "", nil, nil
}

// walk calls show with the keys and the common prefixes of a list, as long as it wants more. Where the delimiter is a
// slash, each directory stands for the keys in it, also while it is empty, as a mount may have made it.
// A removed one does so only if it has a version.
func (c *cursor) walk(q query, show func(key string, group bool, f *found) (more bool)) error {
	if len(c.open) == 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(c.ctx)
	defer c.reads.Wait() // a request's context must not be used when it is answered
	defer cancel()
	c.ctx = ctx
	if start := q.group(q.after); start != "" {
		c.skip(start)
	}
	for {
		key, f, err := c.next()
		if f == nil || err != nil || !strings.HasPrefix(key, q.prefix) {
			return err
		}
		if start := q.group(key); start != "" && (f.object || q.delimiter == "/" && !f.removed) {
			if !show(start, true, f) {
				return nil
			}
			c.skip(start)
			continue
		}
		if f.object && key > q.after && !show(key, false, f) {
			return nil
		}
		if len(f.dirs) > 0 {
			d := &c.open[len(c.open)-1]
			prefix := q.prefix[min(len(d.path), len(q.prefix)):]
			c.leaseAhead(d, f, prefix)
			c.readAhead(d.read, prefix, readsAhead)
			c.enter(key, f.dirs, f.below)
		}
	}
}

// skip leaves out all keys that begin with start, as the last one did.
func (c *cursor) skip(start string) {
	for strings.HasPrefix(c.open[len(c.open)-1].path, start) {
		c.open = c.open[:len(c.open)-1]
	}
	d := &c.open[len(c.open)-1]
	start = start[len(d.path):]
	if strings.Contains(start, "/") { // a directory, which was left
		return
	}
	d.after = upTo(start)
	for len(d.read) > 0 && d.read[0].name <= d.after {
		d.read = d.read[1:]
	}
}
