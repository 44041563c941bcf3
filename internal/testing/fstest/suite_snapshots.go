package fstest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// moment returns the current time. Nothing else happens in the same instant.
func moment() eggs.Time {
	time.Sleep(2 * time.Millisecond)
	defer time.Sleep(2 * time.Millisecond)
	return eggs.TimeOf(time.Now())
}

// tree lists a directory and everything below it, a line for each name, with the content of files.
func (r *Fixture) tree(t *testing.T, c client.API, dir eggs.InodeID, prefix string) string {
	t.Helper()
	var b strings.Builder
	for after := uint64(0); ; {
		entries, _, end, err := c.ReadDir(r.Ctx, dir, after, 2, false)
		want(t, err, eggs.Other)
		for _, e := range entries {
			after = e.Cursor
			found, err := c.Lookup(r.Ctx, dir, e.Name)
			want(t, err, eggs.Other)
			a, err := c.Stat(r.Ctx, e.Target)
			want(t, err, eggs.Other)
			if found.Target != e.Target || found.Attr == nil || found.Attr.ID != a.ID || a.ID != e.Target {
				t.Fatalf("%s%s is listed as %v, looked up as %v, and has the attributes of %v",
					prefix, e.Name, e.Target, found.Target, a.ID)
			}
			if e.Target.IsDir() {
				fmt.Fprintf(&b, "%s%s/\n%s", prefix, e.Name, r.tree(t, c, e.Target, prefix+e.Name+"/"))
				continue
			}
			rd, err := c.Open(r.Ctx, e.Target)
			want(t, err, eggs.Other)
			content := make([]byte, rd.Size())
			_, _ = rd.ReadAt(content, 0)
			rd.Close()
			fmt.Fprintf(&b, "%s%s=%s\n", prefix, e.Name, content)
		}
		if end {
			return b.String()
		}
	}
}

// archived puts unfinished files into the snapshots of a free name and of one that has a file.
func archived(t *testing.T, r *Fixture) {
	r.Put(t, r.Dir, "there", []byte("whole"))
	was, at := r.tree(t, r.API, r.Dir, ""), moment()
	for _, name := range []string{"there", "new", "there"} {
		w := r.begin(t, r.Dir, name, 0o644, []byte("half"))
		want(t, w.(archiver).Archive(r.Ctx), eggs.Other)
		a, err := r.Other.Stat(r.Ctx, w.ID())
		if want(t, err, eggs.Other); !a.Unfinished || a.Size != 4 || string(r.Read(t, w.ID())) != "half" {
			t.Fatalf("%s is kept as %+v", name, a)
		}
		for _, c := range []client.API{r.API, r.Other, r.At(at), r.At(moment())} {
			if now := r.tree(t, c, r.Dir, ""); now != was {
				t.Fatalf("the directory was\n%s\nand is\n%s", was, now)
			}
		}
	}
}

// snapshots changes a tree in every way. Then it compares each earlier state with what At returns for its time.
func snapshots(t *testing.T, r *Fixture) {
	type snapshot struct {
		at   eggs.Time
		tree string
	}
	var all []snapshot
	look := func() { all = append(all, snapshot{moment(), r.tree(t, r.API, r.Dir, "")}) }
	look()
	sub, err := r.Mkdir(r.Ctx, r.Dir, "sub", client.CreateOptions{Mode: 0o700})
	want(t, err, eggs.Other)
	_, err = r.Mkdir(r.Ctx, r.Dir, "empty", client.CreateOptions{Mode: 0o755})
	want(t, err, eggs.Other)
	for i := range 5 {
		r.Put(t, r.Dir, fmt.Sprint("f", i), []byte(fmt.Sprint("first ", i)))
	}
	r.Put(t, sub.ID, "x", []byte("deep"))
	look()
	r.Put(t, r.Dir, "f0", []byte("second"))
	want(t, r.Unlink(r.Ctx, r.Dir, "f1", 0), eggs.Other)
	want(t, r.Rename(r.Ctx, r.Dir, "f2", r.Dir, "f3", false), eggs.Other)
	want(t, r.Rename(r.Ctx, r.Dir, "f4", sub.ID, "f4", false), eggs.Other)
	want(t, r.Exchange(r.Ctx, r.Dir, "f0", "sub"), eggs.Other)
	want(t, r.Exchange(r.Ctx, r.Dir, "f0", "none"), eggs.NotExist)
	look()
	want(t, r.Exchange(r.Ctx, r.Dir, "f0", "sub"), eggs.Other)
	look()
	want(t, r.Unlink(r.Ctx, sub.ID, "x", 0), eggs.Other)
	want(t, r.Unlink(r.Ctx, sub.ID, "f4", 0), eggs.Other)
	want(t, r.Rmdir(r.Ctx, r.Dir, "sub"), eggs.Other)
	want(t, r.Rmdir(r.Ctx, r.Dir, "empty"), eggs.Other)
	look()
	for i, p := range all {
		then := r.Other.At(p.at)
		if got := r.tree(t, then, r.Dir, ""); got != p.tree {
			t.Fatalf("snapshot %d was\n%s\nand is shown as\n%s", i, p.tree, got)
		}
		_, err := then.Mkdir(r.Ctx, r.Dir, "new", client.CreateOptions{})
		want(t, err, eggs.ReadOnly)
		want(t, then.Unlink(r.Ctx, r.Dir, "f0", 0), eggs.ReadOnly)
		_, err = then.Create(r.Ctx, r.Dir, "new", client.CreateOptions{})
		want(t, err, eggs.ReadOnly)
	}
}
