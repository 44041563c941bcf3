package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"eggsfs/internal/backoff"
)

const (
	treeTops  = 20              // directories at the top of the tree
	treeFiles = 10              // in each of the directories below them
	jobLimit  = 5 * time.Minute // of one command
)

// treeSizes are the sizes of files, each as frequent as the others.
var treeSizes = []int{0, 200, 900, 3000, 9000}

// source is what the jobs copy into a mounted directory. It is on the disk itself.
type source struct {
	archive, repo string
	full          int  // how many files are not empty
	tree, clone   size // of the archive, and of a clone with its .git
}

// size is that of a workload.
type size struct{ files, dirs, bytes int64 }

func (s size) plus(o size) size { return size{s.files + o.files, s.dirs + o.dirs, s.bytes + o.bytes} }

func (s size) String() string {
	return fmt.Sprintf("%s files in %s directories, %s", thousands(s.files), thousands(s.dirs),
		quantity(float64(s.bytes)/1e6, "MB"))
}

// sizeOf counts a local tree. Counting on a mount would fill its caches.
func sizeOf(top string) (s size, err error) {
	err = filepath.Walk(top, func(_ string, info os.FileInfo, err error) error {
		if err == nil && info.IsDir() {
			s.dirs++
		} else if err == nil {
			s = s.plus(size{files: 1, bytes: info.Size()})
		}
		return err
	})
	return s, err
}

// chooseTree sets the number of files in the tree, unless that is "".
func (e *env) chooseTree(files string) (err error) {
	if files == "" {
		return nil
	}
	if e.tree, err = strconv.Atoi(files); err != nil || e.tree <= 0 || e.tree%treeFiles != 0 {
		return fmt.Errorf("--tree %s: must be a positive multiple of %d, the files of one directory", files, treeFiles)
	}
	return nil
}

// treeDirs is how many directories have files in them.
func (e *env) treeDirs() int { return cmp.Or(e.tree/treeFiles, pick(e, 60, 30)) }

// source makes the archive and the repository when they are needed first.
func (e *env) source(ctx context.Context) (*source, error) {
	if e.made != nil {
		return e.made, nil
	}
	s := &source{archive: filepath.Join(e.dir, "tree.tar"), repo: filepath.Join(e.dir, "repo")}
	f, err := os.Create(s.archive)
	if err != nil {
		return nil, err
	}
	s.full, err = writeTree(f, e.treeDirs())
	if err = errors.Join(err, f.Close(), os.Mkdir(s.repo, 0o755)); err != nil {
		return nil, err
	}
	tree, clone := filepath.Join(e.dir, "tree"), filepath.Join(e.dir, "clone") // only to be counted
	for _, args := range [][]string{
		{"tar", "xf", s.archive, "-C", e.dir},
		{"tar", "xf", s.archive, "-C", s.repo, "--strip-components=1"},
		{"git", "-C", s.repo, "init", "-q"},
		{"git", "-C", s.repo, "add", "-A"},
		{"git", "-C", s.repo, "-c", "user.name=bench", "-c", "user.email=bench@localhost", "commit", "-qm", "files"},
		{"git", "clone", "-q", s.repo, clone},
	} {
		if _, _, err := command(ctx, args); err != nil {
			return nil, err
		}
	}
	if s.tree, err = sizeOf(tree); err != nil {
		return nil, err
	}
	if s.clone, err = sizeOf(clone); err != nil {
		return nil, err
	}
	e.made = s
	return s, nil
}

// writeTree writes an archive of small files, always the same. It returns how many are not empty.
func writeTree(w io.Writer, dirs int) (full int, err error) {
	random := rand.NewChaCha8([32]byte{1}) // the seed
	sizes := rand.New(random)
	t := tar.NewWriter(w)
	put := func(name string, mode int64, content []byte) {
		h := &tar.Header{Name: name, Mode: mode, Size: int64(len(content)), ModTime: time.Unix(1_700_000_000, 0)}
		if err == nil {
			err = t.WriteHeader(h)
		}
		if err == nil {
			_, err = t.Write(content)
		}
	}
	put("tree/", 0o755, nil)
	for top := range min(treeTops, dirs) {
		put(fmt.Sprintf("tree/d%d/", top), 0o755, nil)
		for d := top; d < dirs; d += treeTops {
			dir := fmt.Sprintf("tree/d%d/s%d/", top, d)
			put(dir, 0o755, nil)
			for i := range treeFiles {
				content := make([]byte, treeSizes[sizes.IntN(len(treeSizes))])
				_, _ = random.Read(content) // it never fails
				if len(content) > 0 {
					full++
				}
				put(fmt.Sprintf("%sf%d.txt", dir, i), 0o644, content)
			}
		}
	}
	return full, errors.Join(err, t.Close())
}

// task is a command that people use all day.
type task struct {
	key, label string
	args       []string
	size       size
	cold       bool               // it gets a new mount
	again      bool               // it is also measured when it has just run
	check      func([]byte) error // of what it printed
}

// tasks lists the commands in their order. They work in the directory dir.
func tasks(s *source, dir string) []task {
	tree, repo := filepath.Join(dir, "tree"), filepath.Join(dir, "repo")
	found := func(out []byte) error {
		if n := bytes.Count(out, []byte("\n")); n != s.full {
			return fmt.Errorf("find has found %d files of %d", n, s.full)
		}
		return nil
	}
	clean := func(out []byte) error {
		if !bytes.Contains(out, []byte("nothing to commit")) {
			return fmt.Errorf("git has found changes in a new clone: %s", last(string(out), 300))
		}
		return nil
	}
	listed := listsFiles(".txt", s.tree.files)
	copied, links := filepath.Join(dir, "copy"), filepath.Join(dir, "links")
	all := []task{
		{key: "tar", label: "tar x", args: []string{"tar", "xf", s.archive, "-C", dir}},
		{
			key: "find", label: "find", again: true, check: found,
			args: []string{"find", tree, "-type", "f", "-size", "+0"},
		},
		{key: "du", label: "du", again: true, args: []string{"du", "-s", tree}},
		{key: "cp", label: "cp -a", args: []string{"cp", "-a", tree, copied}},
		{
			key: "clone", label: "git clone", size: s.clone,
			args: []string{"git", "clone", "-q", "--no-hardlinks", s.repo, repo},
		},
		{key: "status", label: "git status", again: true, check: clean, args: []string{"git", "-C", repo, "status"}},
		{key: "chmod", label: "chmod -R", args: []string{"chmod", "-R", "g+w", tree}},
		{key: "link", label: "cp -al", args: []string{"cp", "-al", copied, links}},
		{key: "ls", label: "cold ls -lR", cold: true, check: listed, args: []string{"ls", "-lR", tree}},
		{key: "lslinks", label: "cold ls -lR of links", cold: true, check: listed, args: []string{"ls", "-lR", links}},
		{key: "rm", label: "rm -r", size: s.tree.plus(s.clone), args: []string{"rm", "-r", tree, repo}},
		{key: "rmlinks", label: "rm -r of links", size: s.tree.plus(s.tree), args: []string{"rm", "-r", links, copied}},
	}
	for i := range all {
		all[i].size = cmp.Or(all[i].size, s.tree)
	}
	return all
}

// listsFiles returns a check that ls has listed so many names with an extension.
func listsFiles(extension string, want int64) func([]byte) error {
	return func(out []byte) error {
		if n := int64(bytes.Count(out, []byte(extension+"\n"))); n != want {
			return fmt.Errorf("ls has listed %d files of %d", n, want)
		}
		return nil
	}
}

// afterUnmount lets the leases of the previous mount expire. A cold task would otherwise measure mostly that wait.
const afterUnmount = time.Second / 2

// jobs is one trial of each task, in its turn. What only reads is then measured again, when the caches are warm.
func (e *env) jobs(ctx context.Context, part string, r *running) error {
	src, err := e.source(ctx)
	if err != nil {
		return err
	}
	s, err := r.renewable()
	if err != nil {
		return err
	}
	defer s.close()
	dir := func() string { return filepath.Join(s.dir, "jobs") }
	if err := os.Mkdir(dir(), 0o755); err != nil {
		return err
	}
	for i, t := range tasks(src, dir()) {
		if ctx.Err() != nil {
			return nil
		}
		if t.cold {
			if err := s.renew(); err != nil {
				return err
			}
			backoff.Sleep(ctx, afterUnmount)
		}
		t = tasks(src, dir())[i] // a new mount has another path
		e.task(ctx, part, s.system, t)
		if t.again {
			t.key, t.label = t.key+".again", t.label+", again"
			e.task(ctx, part, s.system, t)
		}
	}
	return os.Remove(dir())
}

// task measures one command, and adds that trial to its row, also when it fails.
func (e *env) task(ctx context.Context, part string, s system, t task) {
	trial := Row{Key: s.name + ".jobs." + t.key, Part: part, What: s.label + " " + t.label, Unit: "s"}
	e.progressf("%s", trial.What)
	before, begin := s.cpu(), time.Now()
	out, used, err := command(ctx, t.args)
	if err == nil {
		err = s.sync()
	}
	trial.Values = []float64{time.Since(begin).Seconds()}
	trial.results = []result{before.since(s, used.Seconds(), 1)}
	if err == nil && t.check != nil {
		err = t.check(out)
	}
	if ctx.Err() != nil {
		return // interrupted: finish says so
	}
	if err != nil {
		trial.Failed = oneLine(err)
	}
	row := e.rep.addTrial(trial)
	row.Note = fmt.Sprintf("%v; %s", t.size, e.addCPU(s, row, trial.results, "s", 1e-3))
}

// sync waits until the servers have all changes. A mount that writes behind may not have sent them yet.
func (s system) sync() error {
	if s.dir == "" {
		return nil
	}
	d, err := os.Open(s.dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Sync(); err != nil || s.awaitUploads == nil {
		return err
	}
	return s.awaitUploads()
}

// command runs a program as on a new machine: nobody's settings count. It returns what it printed and its CPU time.
func command(ctx context.Context, args []string) (out []byte, cpu time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, jobLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "LC_ALL=C", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1")
	cmd.WaitDelay = stopLimit
	var said bytes.Buffer
	cmd.Stderr = &said
	if out, err = cmd.Output(); err != nil {
		return nil, 0, fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, last(said.String(), 300))
	}
	return out, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}
