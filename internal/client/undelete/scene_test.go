package undelete_test

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// scene is a cluster in which a story is played. It runs in a bubble, so only the story moves its clock.
type scene struct {
	t     *testing.T
	w     *memcluster.World
	c     *client.Client
	marks map[string]eggs.Time

	parallel int // see undelete.Options
}

// inEachMode runs a test with one entry at a time, with too few goroutines, and with enough.
func inEachMode(t *testing.T, f func(t *testing.T, parallel int)) {
	for _, parallel := range []int{0, 2, 64} {
		t.Run(fmt.Sprint("parallel=", parallel), func(t *testing.T) { f(t, parallel) })
	}
}

func newScene(t *testing.T) *scene {
	cfg := memcluster.Config{Network: memnet.New(1).Host("10.0.0.1")}
	w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(24*time.Hour, 0))
	return &scene{t: t, w: w, c: c, marks: map[string]eggs.Time{}}
}

func (s *scene) now() eggs.Time { return eggs.TimeOf(time.Now()) }

// play runs steps that are separated by semicolons:
//
//	f=text          replaces or creates a file
//	f+=text         changes a file in place, in an open of its own
//	f&=text         the same, in the open of its last change
//	d/              creates a directory
//	-f              removes a file or an empty directory
//	!f              erases the newest old version of a name, as a budget does
//	~f              purges the old versions of a name
//	f?=text         leaves an unfinished file
//	f>g             renames
//	f^g             makes a hard link
//	5s              waits
//	@name           marks the time
//
// A program's name and a colon may precede a step. The default is rm, and "-" is an actor that is not known.
func (s *scene) play(story string) {
	s.t.Helper()
	for step := range strings.SplitSeq(story, ";") {
		time.Sleep(time.Millisecond)
		by := actor.Actor{Program: "rm"}
		step = strings.TrimSpace(step)
		if program, rest, ok := strings.Cut(step, ":"); ok {
			by.Program, step = strings.TrimPrefix(program, "-"), rest
		}
		if err := s.step(actor.With(s.t.Context(), by), step); err != nil {
			s.t.Fatalf("%s: %v", step, err)
		}
	}
}

func (s *scene) step(ctx context.Context, step string) error {
	fsys := eggsfs.New(s.c).WithContext(ctx)
	if d, err := time.ParseDuration(step); err == nil {
		time.Sleep(d)
		return nil
	}
	if name, text, ok := strings.Cut(step, "="); ok {
		return s.write(ctx, name, text)
	}
	if file, link, ok := strings.Cut(step, "^"); ok {
		return fsys.Link(file, link)
	}
	if from, to, ok := strings.Cut(step, ">"); ok {
		return fsys.Rename(from, to)
	}
	switch {
	case step[0] == '@':
		s.marks[step[1:]] = s.now()
		return nil
	case step[0] == '!':
		dir, name, err := s.c.NameOf(ctx, "/"+step[1:])
		if err == nil {
			memcluster.Erase(s.t, s.c, dir, name)
		}
		return err
	case step[0] == '~':
		dir, name, err := s.c.NameOf(ctx, "/"+step[1:])
		if err == nil {
			_, err = gc.NewCollector(gc.Config{Client: s.c}).CollectNow(ctx, dir, name)
		}
		return err
	case step[0] == '-':
		return fsys.Remove(step[1:])
	}
	return fsys.Mkdir(strings.TrimSuffix(step, "/"), 0o755)
}

func (s *scene) write(ctx context.Context, target, text string) error {
	p := strings.TrimRight(target, "+&?")
	dir, err := s.c.Walk(ctx, path.Dir("/"+p))
	if err != nil {
		return err
	}
	in, name := dir.ID, path.Base(p)
	if e, _ := s.c.Lookup(ctx, in, name); p != target && e.Anchor != 0 {
		in, name = e.Anchor, eggs.AnchorName
	}
	w, err := s.c.Create(ctx, in, name, client.CreateOptions{Mode: 0o644, Mtime: s.now()})
	if err != nil {
		return err
	}
	isUnfinished := strings.HasSuffix(target, "?")
	if p != target && !isUnfinished {
		old, err := s.c.Walk(ctx, "/"+p)
		if err != nil {
			return err
		}
		next := client.Succession{
			First: cmp.Or(old.First, old.ID), Follows: old.ID, Base: old.Lineage, Rewrites: true,
			Link: &client.VersionLink{Base: old},
		}
		if strings.HasSuffix(target, "&") {
			next.Link.FirstOfOpen = cmp.Or(old.Versioning.FirstOfOpen, old.ID)
		}
		w.(client.FileWriter).Succeed(next)
	}
	if _, err := w.Write([]byte(text)); err != nil {
		return err
	}
	if isUnfinished {
		return w.(client.FileWriter).Archive(ctx)
	}
	_, err = w.Close(ctx)
	return err
}

func (s *scene) versions() undelete.Tree { return s.c.VersionTree() }

// restore returns the report, and the paths that have failed.
func (s *scene) restore(p string, o undelete.Options) (_ undelete.Report, failed []string) {
	o.Parallel = s.parallel
	o.Each = func(x undelete.Outcome) {
		if x.Err != nil && x.Below {
			failed = append(failed, x.Path)
		}
	}
	report, err := undelete.Restore(s.t.Context(), s.versions(), p, o)
	if err != nil {
		failed = append(failed, fmt.Sprint(eggs.KindOf(err)))
	}
	slices.Sort(failed)
	return report, failed
}

// tree lists the directories, and the files with their content.
func (s *scene) tree() string {
	var all []string
	fsys := eggsfs.New(s.c)
	require.NoError(s.t, fs.WalkDir(fsys, ".", func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || p == ".":
		case d.IsDir():
			all = append(all, p+"/")
		default:
			var text []byte
			text, err = fs.ReadFile(fsys, p)
			all = append(all, p+"="+string(text))
		}
		return err
	}))
	return strings.Join(all, " ")
}
