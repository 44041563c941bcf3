package load

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// library does everything through the client library.
type library struct {
	b     *bench
	c     *client.Client
	name  string
	top   eggs.InodeID
	homes []eggs.InodeID
	ids   []eggs.InodeID // of the files
	large []eggs.InodeID
}

var dirOptions = client.CreateOptions{Mode: 0o755}

func (l *library) prepare(ctx context.Context) error {
	top, err := l.c.Mkdir(ctx, l.c.Root(), l.name, dirOptions)
	if err != nil {
		return err
	}
	l.top = top.ID
	for i := range l.b.Dirs {
		a, err := l.c.Mkdir(ctx, l.top, home(i), dirOptions)
		if err != nil {
			return err
		}
		l.homes = append(l.homes, a.ID)
	}
	return nil
}

// find looks up what an earlier run made.
func (l *library) find(ctx context.Context) error {
	top, err := l.c.Lookup(ctx, l.c.Root(), l.name)
	if err != nil {
		return err
	}
	l.top = top.Target
	for i := range l.b.Dirs {
		e, err := l.c.Lookup(ctx, l.top, home(i))
		if err != nil {
			return err
		}
		l.homes = append(l.homes, e.Target)
	}
	for s := range l.large {
		if e, err := l.c.Lookup(ctx, l.top, largeName(s)); err == nil {
			l.large[s] = e.Target
		} else if eggs.KindOf(err) != eggs.NotExist {
			return err
		}
	}
	return l.pages(ctx, false, func(e client.Entry) {
		i, err := strconv.Atoi(strings.TrimPrefix(e.Name, "f"))
		if err == nil && i < len(l.ids) {
			l.ids[i] = e.Target
		}
	})
}

// pages calls f for each entry of every directory.
func (l *library) pages(ctx context.Context, attrs bool, f func(client.Entry)) error {
	for _, dir := range l.homes {
		for entries, err := range client.EntryPages(ctx, l.c, dir, listPage, attrs) {
			if err != nil {
				return err
			}
			for _, e := range entries {
				f(e)
			}
		}
	}
	return nil
}

func (l *library) home(i int) eggs.InodeID { return l.homes[i%len(l.homes)] }

func (l *library) create(ctx context.Context, i int) error {
	w, err := l.c.Create(ctx, l.home(i), fileName(i), client.CreateOptions{Mode: 0o644})
	if err != nil {
		return err
	}
	l.ids[i] = w.ID()
	if _, err := w.Write(pattern(l.b.Size)); err != nil {
		w.Abort()
		return err
	}
	_, err = w.Close(ctx)
	return err
}

func (l *library) stat(ctx context.Context, i int) error {
	_, err := l.c.Stat(ctx, l.ids[i])
	return err
}

func (l *library) mkdir(ctx context.Context, i int) error {
	_, err := l.c.Mkdir(ctx, l.home(i), dirName(i), dirOptions)
	return err
}

func (l *library) move(ctx context.Context, i int, name string) error {
	err := l.c.Rename(ctx, l.home(i), name, l.home(i+1), name+"m", true)
	if err != nil {
		return err
	}
	return l.c.Rename(ctx, l.home(i+1), name+"m", l.home(i), name, true)
}

func (l *library) unlink(ctx context.Context, i int) error {
	return l.c.Unlink(ctx, l.home(i), fileName(i), 0)
}

func (l *library) rmdir(ctx context.Context, i int) error {
	return l.c.Rmdir(ctx, l.home(i), dirName(i))
}

func (l *library) list(ctx context.Context, attrs bool) (int, error) {
	total, bare := 0, 0
	err := l.pages(ctx, attrs, func(e client.Entry) {
		if total++; attrs && e.Attr == nil {
			bare++
		}
	})
	if err == nil && bare > 0 {
		err = fmt.Errorf("%d of %d entries came without attributes", bare, total)
	}
	return total, err
}

func (l *library) write(ctx context.Context, s int) error {
	w, err := l.c.Create(ctx, l.top, largeName(s), client.CreateOptions{Mode: 0o644})
	if err != nil {
		return err
	}
	buf := pattern(bufferSize)
	for range l.b.StreamMiB {
		if _, err := w.Write(buf); err != nil {
			w.Abort()
			return err
		}
	}
	l.large[s] = w.ID()
	_, err = w.Close(ctx)
	return err
}

func (l *library) open(ctx context.Context, s int) (large, error) { return l.c.Open(ctx, l.large[s]) }

func (l *library) close(keep bool) error {
	if keep {
		return l.c.Close()
	}
	err := l.c.RemoveAll(context.Background(), l.top)
	if err == nil {
		err = l.c.Rmdir(context.Background(), l.c.Root(), l.name)
	}
	return errors.Join(err, l.c.Close())
}
