// A program as somebody else wrote it for the Go interface of commit eeefd7c. Nothing here may be changed
// to make it compile or pass: it is the other side of a promise. It prints "done" when all went well.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// main takes the addresses of nodes, the key file, and a name that is free in the root.
func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c, err := client.Open(ctx, client.Config{
		Addrs: strings.Split(os.Args[1], ","), KeyFile: os.Args[2], Timeout: time.Minute,
	})
	check(err)
	defer c.Close()
	dir, err := c.Mkdir(ctx, eggs.Root, os.Args[3], client.CreateOptions{Mode: 0o755, UID: 7})
	check(err)

	files(ctx, c, dir.ID)
	names(ctx, c, dir.ID)
	attributes(ctx, c, dir.ID)
	past(ctx, c, dir.ID)
	cluster(ctx, c)

	check(c.RemoveAll(ctx, dir.ID))
	check(c.Rmdir(ctx, eggs.Root, os.Args[3]))
	fmt.Println("done")
}

// files writes and reads what is kept with the metadata, in one span and in many.
func files(ctx context.Context, c client.API, dir eggs.InodeID) {
	for _, size := range []int{0, 1, 5000, 1 << 20, 40<<20 + 17} {
		data := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(data)
		id := write(ctx, c, dir, "file", data)
		r, err := c.Open(ctx, id)
		check(err)
		got, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
		check(err)
		check(r.Close())
		want(bytes.Equal(got, data), "%d bytes do not come back as they were written", size)
	}
	w, err := c.Create(ctx, dir, "given up", client.CreateOptions{})
	check(err)
	_, err = w.Write([]byte("never seen"))
	check(err)
	w.Abort()
	_, err = c.Lookup(ctx, dir, "given up")
	want(errors.Is(err, eggs.NotExist), "a file that was aborted: %v", err)
}

func write(ctx context.Context, c client.API, dir eggs.InodeID, name string, data []byte) eggs.InodeID {
	w, err := c.Create(ctx, dir, name, client.CreateOptions{Mode: 0o600, Mtime: eggs.Time(1e18)})
	check(err)
	_, err = w.Write(data)
	check(err)
	_, err = w.Close(ctx)
	check(err)
	return w.ID()
}

func names(ctx context.Context, c client.API, dir eggs.InodeID) {
	sub, err := c.Mkdir(ctx, dir, "sub", client.CreateOptions{Mode: 0o700})
	check(err)
	_, err = c.Mkdir(ctx, dir, "sub", client.CreateOptions{})
	want(errors.Is(err, eggs.Exist), "a second directory of that name: %v", err)
	file := write(ctx, c, dir, "a", []byte("a"))
	check(c.Rename(ctx, dir, "a", sub.ID, "b", true))
	_, err = c.Symlink(ctx, dir, "link", "sub/b", client.CreateOptions{})
	check(err)
	check(c.Exchange(ctx, dir, "link", "sub"))
	check(c.Exchange(ctx, dir, "link", "sub"))

	link, err := c.Walk(ctx, "/"+os.Args[3]+"/link")
	check(err)
	want(link.Symlink == "sub/b" && link.ID.Kind() == eggs.KindSymlink, "the link: %+v", link)
	e, err := c.Lookup(ctx, sub.ID, "b")
	check(err)
	want(e.Target == file && e.Attr.Size == 1, "the file that was moved: %+v", e)

	var found []string
	entries, owner, end, err := c.ReadDir(ctx, dir, 0, 100, true)
	check(err)
	for _, e := range entries {
		found = append(found, e.Name)
	}
	slices.Sort(found)
	want(end && owner == eggs.Root && slices.Equal(found, []string{"file", "link", "sub"}), "listed: %q", found)
	err = c.Rmdir(ctx, dir, "sub")
	want(errors.Is(err, eggs.NotEmpty), "removing a full directory: %v", err)
	check(c.Unlink(ctx, sub.ID, "b", file))
	check(c.Rmdir(ctx, dir, "sub"))
}

func attributes(ctx context.Context, c *client.Client, dir eggs.InodeID) {
	file := write(ctx, c, dir, "attributes", []byte("x"))
	mode, uid := uint32(0o640), uint32(12)
	_, err := c.SetAttr(ctx, file, client.SetAttr{Mode: &mode, UID: &uid, MtimeNow: true})
	check(err)
	check(c.SetXattr(ctx, file, "user.colour", []byte("red"), true, false))
	a, err := c.Stat(ctx, file)
	check(err)
	want(a.Mode == mode && a.UID == uid && string(a.Xattrs["user.colour"]) == "red", "attributes: %+v", a)
	check(c.RemoveXattr(ctx, file, "user.colour"))

	// A message of the protocol, sent as it is.
	answer, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(file.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(file)}}},
	})
	check(err)
	want(len(answer.GetStat().GetAttrs()) == 1, "a query of one file: %v", answer)

	check(c.SetPolicy(ctx, dir, &wire.Policies{
		Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(time.Hour), KeepVersions: 3},
		Quota:    &wire.QuotaPolicy{MaxFiles: 1000},
	}, 0))
	p, err := c.Policies(ctx, dir)
	check(err)
	want(p.Snapshot.KeepFor == time.Hour, "policies: %+v", p)
	q, err := c.Quotas(ctx, dir)
	check(err)
	want(len(q) == 1 && q[0].Dir == dir && q[0].MaxFiles == 1000, "quotas: %+v", q)
}

// past brings an old version of a file back.
func past(ctx context.Context, c *client.Client, dir eggs.InodeID) {
	old := write(ctx, c, dir, "versions", []byte("old"))
	e, err := c.Lookup(ctx, dir, "versions")
	check(err)
	write(ctx, c, dir, "versions", []byte("new"))
	was, err := c.At(e.Time).Lookup(ctx, dir, "versions")
	check(err)
	want(was.Target == old, "then the file was %v, and not %v", was.Target, old)
	v, err := c.Versions(ctx, dir, "versions")
	check(err)
	want(len(v) == 2 && v[0].Target == old && v[1].To == 0, "versions: %+v", v)
	check(c.Undelete(ctx, dir, v[0], "again", false))
	e, err = c.Lookup(ctx, dir, "again")
	check(err)
	want(e.Target == old, "what came back is %v, and not %v", e.Target, old)
}

func cluster(ctx context.Context, c client.Operator) {
	st, err := c.ClusterStatus(ctx)
	check(err)
	want(len(st.Nodes) > 0 && st.Routes.GetCluster() != 0, "status: %+v", st)
	space, err := c.StatFS(ctx)
	check(err)
	want(space.Free > 0 && space.Expansion >= 1, "space: %+v", space)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func want(ok bool, format string, a ...any) {
	if !ok {
		panic(fmt.Sprintf(format, a...))
	}
}
