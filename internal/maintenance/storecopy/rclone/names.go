package rclone

import (
	"bufio"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"eggsfs/internal/maintenance/storecopy/objects"
)

// lines runs a listing.
func (p *process) lines(visit func(string) error) error {
	return ignoreAbsent(p.read(func(out io.Reader) error {
		in := bufio.NewScanner(out)
		for in.Scan() {
			if err := visit(in.Text()); err != nil {
				return err
			}
		}
		return p.explain(in.Err())
	}))
}

// Stat implements objects.Store.
func (s *Store) Stat(ctx context.Context, keys []string) (map[string]objects.Info, error) {
	found := map[string]objects.Info{}
	if len(keys) == 0 {
		return found, nil
	}
	run := func(p *process) error { return p.readInfos(found) }
	return found, s.withKeys(ctx, keys, run, "lsf", s.at(""), "-R", "--files-only", "--format=hsp", "--hash=MD5")
}

func (p *process) readInfos(found map[string]objects.Info) error {
	return p.lines(func(line string) error {
		sum, rest, _ := strings.Cut(line, ";")
		digits, key, _ := strings.Cut(rest, ";")
		size, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			return p.explain(fmt.Errorf("the line %q has no size", line))
		}
		if len(sum) != 2*md5.Size { // such as UNSUPPORTED
			sum = ""
		}
		found[key] = objects.Info{Size: size, MD5: sum}
		return nil
	})
}

// List implements objects.Store.
func (s *Store) List(ctx context.Context, dir string, visit func(string) error) error {
	p := s.command(ctx, "lsf", s.at(dir), "-R", "--files-only")
	return p.lines(func(name string) error { return visit(dir + name) })
}

// Copy implements objects.Store.
func (s *Store) Copy(ctx context.Context, from, to string) error {
	return s.copyOrUpload(ctx, func(run func(*process) error) error {
		return run(s.command(ctx, "copyto", s.at(from), s.at(to), "--ignore-times", "--error-on-no-transfer"))
	})
}

// CopyAll implements objects.Store.
func (s *Store) CopyAll(ctx context.Context, from, to string, names []string) error {
	return s.transferAll(ctx, "copy", from, to, names)
}

// Move implements objects.Store.
func (s *Store) Move(ctx context.Context, from, to string, names []string) error {
	return s.transferAll(ctx, "move", from, to, names)
}

func (s *Store) transferAll(ctx context.Context, verb, from, to string, names []string) error {
	return s.copyOrUpload(ctx, func(run func(*process) error) error {
		return s.withKeys(ctx, names, func(p *process) error {
			p.to = to
			return ignoreAbsent(run(p))
		}, verb, s.at(from), s.at(to), "--ignore-times")
	})
}

// copyOrUpload has the store copy some objects. At its first failure it starts again, and sends their content through
// this machine. Stores refuse a copy with all kinds of errors, so none is exempt but that for archived objects.
func (s *Store) copyOrUpload(ctx context.Context, transfer func(run func(*process) error) error) error {
	err := transfer(func(p *process) error {
		p.log.onError = func(string) { p.cancel(nil) }
		return p.run()
	})
	if err == nil || ctx.Err() != nil || errors.Is(err, objects.ErrArchived) {
		return err
	}
	return transfer(func(p *process) error {
		// An object that was piped has no MD5, which a bucket with object lock demands of an upload in one piece.
		p.Args = append(p.Args, "--disable=copy,move", fmt.Sprintf("--s3-upload-cutoff=%dB", s.cfg.PipeBytes))
		return p.run()
	})
}

// Delete implements objects.Store.
func (s *Store) Delete(ctx context.Context, keys []string) error {
	return ignoreAbsent(s.withKeys(ctx, keys, (*process).run, "delete", s.at("")))
}

// Prune implements objects.Store.
func (s *Store) Prune(ctx context.Context, dir string) error {
	if s.hasDirectories == nil {
		var answer struct {
			Features struct{ CanHaveEmptyDirectories bool }
		}
		if err := s.command(ctx, "backend", "features", s.at("")).decode(&answer); err != nil {
			return err
		}
		s.hasDirectories = &answer.Features.CanHaveEmptyDirectories
	}
	if !*s.hasDirectories {
		return nil
	}
	err := s.command(ctx, "rmdirs", s.at(dir)).run()
	if err == nil {
		return nil
	}
	// rmdirs has no exit code for a directory that is already gone, but lsf does.
	if listErr := s.command(ctx, "lsf", s.at(dir)).run(); listErr != nil {
		return ignoreAbsent(listErr)
	}
	return err
}
