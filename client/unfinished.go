package client

import (
	"context"
	"errors"
	"fmt"
	"io"

	"eggsfs/eggs"
	"eggsfs/internal/client/fileread"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// UnfinishedLife is how long the shards retain an idle file under construction. A live writer sends a keep-alive three
// times an hour.
const UnfinishedLife = 2 * 3600 * eggs.Time(1e9)

// copyBuffer is the bytes that are copied at a time.
const copyBuffer = 4 << 20

// UnfinishedFile is a file under construction that has bytes and was to get a name. Its writer may be active or gone.
type UnfinishedFile struct {
	ID      eggs.InodeID
	Dir     eggs.InodeID
	Name    string    // that it was to get in Dir
	Path    string    // the same as a path; of a directory that is gone, the name alone; of an anchor, its id
	Size    int64     // bytes, some of which may not have been uploaded
	Changed eggs.Time // time of the last request about it
}

// Unfinished lists the unfinished files of a directory, or with dir 0 all. Kind Permission with a client or reader key.
func (c *Client) Unfinished(ctx context.Context, dir eggs.InodeID, each func(UnfinishedFile) error) error {
	if c.o.Key != nil && c.o.Key.Holder().Role != auth.Operator {
		return fail("Unfinished", 0, "", eggs.E("", eggs.Permission, "unfinished files need the cluster's key: "+
			"only its writer has access to a file until it is closed, and a client or reader key can't act for others"))
	}
	paths := map[eggs.InodeID]string{}
	named := func(u UnfinishedFile) error {
		if u.Dir.IsAnchor() {
			u.Path = fmt.Sprintf("(file with hard links, anchor %v)", u.Dir)
			return each(u)
		}
		at, known := paths[u.Dir]
		if !known {
			above, err := c.PathOf(ctx, u.Dir)
			if err == nil {
				at = above + "/"
			} else if !errors.Is(err, eggs.NotExist) {
				return err
			}
			paths[u.Dir] = at
		}
		u.Path = at + u.Name
		return each(u)
	}
	for shard := range eggs.Shards { // a file that shares spans may be in any
		if err := c.unfinishedOf(ctx, eggs.ShardID(shard), dir, named); err != nil {
			return fail("Unfinished", dir, "", err)
		}
	}
	return nil
}

func (c *Client) unfinishedOf(
	ctx context.Context, shard eggs.ShardID, dir eggs.InodeID, each func(UnfinishedFile) error,
) error {
	for after, end := eggs.InodeID(0), false; !end; {
		files, _, last, err := c.ListTransient(ctx, shard, after, 1000, false)
		if err != nil {
			return err
		}
		end = last || len(files) == 0
		for _, f := range files {
			after = f.ID
			if f.Name == "" || f.Size == 0 || f.Expired || dir != 0 && f.Dir != dir {
				continue
			}
			u := UnfinishedFile{ID: f.ID, Dir: f.Dir, Name: f.Name, Size: f.Size, Changed: f.Deadline - UnfinishedLife}
			if err := each(u); err != nil {
				return err
			}
		}
	}
	return nil
}

// Discard deletes an unfinished file before its deadline. If its writer is still active, that fails.
func (c *Client) Discard(ctx context.Context, id eggs.InodeID) error {
	if c.o.Key == nil {
		return fail("Discard", id, "", eggs.E("", eggs.Unsupported, "the cluster key is required"))
	}
	return fail("Discard", id, "", c.apply(ctx, id, scrapVerb(id, c.o.Key.Cookie(id))))
}

// Finish copies the uploaded part of an unfinished file to a name, and returns its size. It leaves the unfinished file
// unchanged, since its writer may be active. Kind Exist if the name is taken, unless replace is set.
func (c *Client) Finish(
	ctx context.Context, u UnfinishedFile, dir eggs.InodeID, name string, replace bool,
) (int64, error) {
	n, err := c.finish(ctx, u, dir, name, replace)
	return n, fail("Finish", dir, name, err)
}

func (c *Client) finish(
	ctx context.Context, u UnfinishedFile, dir eggs.InodeID, name string, replace bool,
) (int64, error) {
	if c.o.Key == nil {
		return 0, eggs.E("", eggs.Unsupported, "the cluster key is required")
	}
	a, r, err := c.openUnfinished(ctx, u.ID)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	o := unfinishedOptions(&a)
	o.Exclusive = !replace
	w, err := c.create(ctx, dir, name, o)
	if err != nil {
		return 0, err
	}
	defer w.Abort()
	n, err := io.CopyBuffer(struct{ io.Writer }{w}, io.NewSectionReader(r, 0, r.Size()), make([]byte, copyBuffer))
	if err == nil {
		_, err = w.Close(ctx)
	}
	if err != nil && errors.Is(err, io.EOF) {
		err = &eggs.Error{Kind: eggs.IO, Err: errors.New("the file ends early")}
	}
	return n, err
}

// openUnfinished returns the attributes and the uploaded part of a file under construction.
func (c *Client) openUnfinished(ctx context.Context, id eggs.InodeID) (Attr, *fileread.Reader, error) {
	cookie := c.o.Key.Cookie(id)
	a, err := c.direct.stat(ctx, id)
	if err != nil {
		return a, nil, err
	}
	size, err := c.certifiedSize(ctx, id, cookie)
	if err != nil {
		return a, nil, err
	}
	return a, c.reads.NewReader(id, cookie, size), nil
}

// certifiedSize returns how many bytes of a file under construction can be read.
func (c *Client) certifiedSize(ctx context.Context, id eggs.InodeID, cookie []byte) (int64, error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id.Shard()),
		Query: &wire.ShardQuery_GetSpans{GetSpans: &wire.GetSpans{File: uint64(id), Length: 1, Cookie: cookie}},
	})
	return int64(ans.GetGetSpans().GetSize()), err
}

// unfinishedOptions are those of a copy of an unfinished file.
func unfinishedOptions(a *Attr) CreateOptions {
	return CreateOptions{Mode: a.ModeWithoutACL(), UID: a.UID, GID: a.GID, Mtime: a.Mtime, NoInherit: true}
}

// ListTransient lists a shard's transient files with id > after; due: only those that may be destroyed now.
func (c *Client) ListTransient(ctx context.Context, shard eggs.ShardID, after eggs.InodeID,
	limit int, due bool,
) (files []TransientFile, now eggs.Time, end bool, err error) {
	ans, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(shard),
		Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{
			After: uint64(after), Limit: uint32(limit), Due: due,
		}},
	})
	if err != nil {
		return nil, 0, false, fail("ListTransient", 0, "", err)
	}
	got := ans.GetListTransient()
	for _, f := range got.GetFiles() {
		files = append(files, TransientFile{
			ID: eggs.InodeID(f.Id), Deadline: eggs.Time(f.Deadline),
			Dir: eggs.InodeID(f.Dir), Name: f.Name, Size: int64(f.Size), Expired: f.Expired,
		})
	}
	return files, eggs.Time(got.GetNow()), got.GetEnd(), nil
}
