package rclone

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"golang.org/x/sync/errgroup"

	"eggsfs/internal/maintenance/storecopy/objects"
)

const (
	// pipeBytes is the size from which an object gets a process of its own, whose start then hardly counts.
	pipeBytes = 128 << 20
	// stageBytes bounds the temporary files of one call.
	stageBytes = 512 << 20
)

// divide passes the indexes of small objects to staged, in groups that fit into an empty temporary directory. It passes
// the others to piped, several at a time, with flags for rclone. It returns the errors of all, and goes on after
// one unless objects are archived.
func (s *Store) divide(
	ctx context.Context, n int, size func(int) int64, piped func(int, []string) error, staged func(string, []int) error,
) error {
	var large []int
	var groups [][]int
	var bytes int64
	for i := range n {
		if size(i) >= s.cfg.PipeBytes {
			large = append(large, i)
			continue
		}
		if groups == nil || bytes+size(i) > stageBytes {
			groups, bytes = append(groups, nil), 0
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], i)
		bytes += size(i)
	}
	var failures []error
	for _, group := range groups {
		dir, err := os.MkdirTemp(s.cfg.Temp, "objects-")
		if err == nil {
			err = cmp.Or(staged(dir, group), os.RemoveAll(dir))
		}
		if errors.Is(err, objects.ErrArchived) {
			return err
		}
		failures = append(failures, err)
	}
	return combine(append(failures, runPipes(ctx, large, piped))...)
}

func runPipes(ctx context.Context, indexes []int, piped func(int, []string) error) error {
	var pipes errgroup.Group
	var archived atomic.Bool
	width := min(Transfers(), len(indexes))
	pipes.SetLimit(width)
	failures := make([]error, len(indexes))
	for n, i := range indexes {
		if archived.Load() {
			break
		}
		pipes.Go(func() error {
			failures[n] = piped(i, bandwidthShare(width))
			archived.CompareAndSwap(false, errors.Is(failures[n], objects.ErrArchived))
			return nil
		})
	}
	_ = pipes.Wait() // no function fails
	return combine(failures...)
}

// Put implements objects.Store.
func (s *Store) Put(ctx context.Context, all []objects.Upload) error {
	if err := s.put(ctx, all); !errors.Is(err, errNoBucket) {
		return err
	}
	if err := s.command(ctx, "mkdir", s.at("")).run(); err != nil {
		return fmt.Errorf("%w: %w", errNoBucket, err)
	}
	return s.put(ctx, all)
}

func (s *Store) put(ctx context.Context, all []objects.Upload) error {
	return s.divide(ctx, len(all), func(i int) int64 { return all[i].Size },
		func(i int, flags []string) error {
			err := retry(ctx, func() error { return s.putPiped(ctx, all[i], flags) })
			if errors.Is(err, objects.ErrBadName) {
				return combine(err, objects.BadName(all[i].Key))
			}
			return err
		},
		func(dir string, group []int) error { return s.putStaged(ctx, dir, all, group) })
}

func (s *Store) putStaged(ctx context.Context, dir string, all []objects.Upload, group []int) error {
	failures := make([]error, len(group))
	err := objects.Parallel(ctx, len(group), func(i int) int64 { return all[group[i]].Size },
		func(i int) { failures[i] = stage(dir, all[group[i]]) })
	staged := 0
	for _, failure := range failures {
		if failure == nil {
			staged++
		}
	}
	if err != nil || staged == 0 {
		return cmp.Or(err, cmp.Or(failures...))
	}
	overwrite := "--no-check-dest" // saves a request for each object
	if len(all) == 1 {
		overwrite = "--ignore-times" // leaves no second record in a store that allows duplicate names
	}
	p := s.command(ctx, "copy", dir, s.at(""), "--no-traverse", overwrite, "--stats-log-level=ERROR")
	if err := p.run(); err != nil {
		return err
	}
	if p.log.transfers != staged {
		return p.explain(fmt.Errorf("it has uploaded %d of %d files", p.log.transfers, staged))
	}
	return cmp.Or(failures...)
}

// stage writes the temporary file of an upload, completely or not at all.
func stage(dir string, u objects.Upload) error {
	path := filepath.Join(dir, objects.Path(u.Key))
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := cmp.Or(u.Write(f), f.Close(), os.Chtimes(path, u.Mtime, u.Mtime)); err != nil {
		return cmp.Or(os.Remove(path), err)
	}
	return nil
}

func (s *Store) putPiped(ctx context.Context, u objects.Upload, flags []string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// Only an upload in parts has checksums, which a bucket with object lock demands, and repeats a failed request.
	p := s.command(ctx, "rcat", s.at(u.Key), fmt.Sprint("--size=", u.Size), "--s3-upload-cutoff=0")
	p.Args = append(p.Args, flags...)
	in, err := p.StdinPipe()
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		return p.explain(err)
	}
	err = u.Write(in)
	if err != nil && !errors.Is(err, syscall.EPIPE) {
		stop() // with the pipe still open, or rclone would take the part for the whole
		_ = p.Wait()
		return err
	}
	in.Close()
	return p.explain(cmp.Or(p.Wait(), err))
}

// Get implements objects.Store.
func (s *Store) Get(ctx context.Context, all []objects.Object, read func(int, io.Reader)) error {
	return s.divide(ctx, len(all), func(i int) int64 { return all[i].Size },
		func(i int, flags []string) error {
			return s.getPiped(ctx, all[i].Key, flags, func(r io.Reader) { read(i, r) })
		},
		func(dir string, group []int) error { return s.getStaged(ctx, dir, all, group, read) })
}

func (s *Store) getStaged(
	ctx context.Context, dir string, all []objects.Object, group []int, read func(int, io.Reader),
) error {
	keys := make([]string, len(group))
	for i, index := range group {
		keys[i] = all[index].Key
	}
	// The callers have stronger checksums. After a failure any file may be incomplete, so none is read.
	err := ignoreAbsent(s.withKeys(ctx, keys, (*process).run,
		"copy", s.at(""), dir, "--no-check-dest", "--ignore-checksum", "--metadata=false"))
	if errors.Is(err, errCutShort) && len(group) == 1 { // rclone resumes only a few times
		return s.getPiped(ctx, keys[0], nil, func(r io.Reader) { read(group[0], r) })
	}
	if err != nil {
		return err
	}
	failures := make([]error, len(group))
	err = objects.Parallel(ctx, len(group), func(i int) int64 { return all[group[i]].Size }, func(i int) {
		f, err := os.Open(filepath.Join(dir, objects.Path(keys[i])))
		if err == nil {
			read(group[i], f)
			f.Close()
		} else if !errors.Is(err, fs.ErrNotExist) {
			failures[i] = err
		}
	})
	return cmp.Or(err, cmp.Or(failures...))
}

var errUnread = errors.New("the rest of the object is not needed")

func (s *Store) getPiped(ctx context.Context, key string, flags []string, read func(io.Reader)) error {
	out, in := io.Pipe()
	result := make(chan error, 1)
	go func() {
		err := s.download(ctx, key, flags, in)
		in.CloseWithError(err)
		result <- err
	}()
	content := bufio.NewReader(out)
	if _, err := content.Peek(1); err == nil { // rclone prints nothing for a missing object
		read(content)
	}
	out.CloseWithError(errUnread)
	if err := <-result; !errors.Is(err, errUnread) {
		return err
	}
	return nil
}

// download writes an object to w. It resumes after every failure that follows some progress, which rclone does not do
// before 1.63.
func (s *Store) download(ctx context.Context, key string, flags []string, w io.Writer) (err error) {
	var offset int64
	for resume := true; resume; {
		err = retry(ctx, func() error {
			var n int64
			err := s.withKeys(ctx, []string{key}, func(p *process) error {
				p.Args = append(p.Args, flags...)
				return p.read(func(out io.Reader) (err error) {
					n, err = io.Copy(w, out)
					return err
				})
			}, "cat", s.at(""), fmt.Sprint("--offset=", offset))
			offset += n
			resume = err != nil && n > 0 && !errors.Is(err, errUnread)
			if resume {
				return nil
			}
			return ignoreAbsent(err)
		})
	}
	if errors.Is(err, errCutShort) && s.inLastEncryptedBlock(ctx, key, offset) {
		return fmt.Errorf("%w: %w", err, objects.ErrUndecryptable)
	}
	return err
}
