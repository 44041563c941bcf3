package rclone

import (
	"bufio"
	"context"
	"crypto/md5"
	"encoding/json"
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
	p := s.commandFor(ctx, keys, "lsf", s.at(""), "-R", "--files-only", "--format=hsp", "--hash=MD5")
	return found, p.lines(func(line string) error {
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
	return s.command(ctx, "copyto", s.at(from), s.at(to), "--ignore-times", "--error-on-no-transfer").run()
}

// CopyAll implements objects.Store.
func (s *Store) CopyAll(ctx context.Context, from, to string, names []string) error {
	return ignoreAbsent(s.commandFor(ctx, names, "copy", s.at(from), s.at(to), "--ignore-times").run())
}

// Move implements objects.Store.
func (s *Store) Move(ctx context.Context, from, to string, names []string) error {
	return ignoreAbsent(s.commandFor(ctx, names, "move", s.at(from), s.at(to), "--ignore-times").run())
}

// Delete implements objects.Store.
func (s *Store) Delete(ctx context.Context, keys []string) error {
	return ignoreAbsent(s.commandFor(ctx, keys, "delete", s.at("")).run())
}

// Prune implements objects.Store.
func (s *Store) Prune(ctx context.Context, dir string) error {
	if s.hasDirectories == nil {
		var answer struct {
			Features struct{ CanHaveEmptyDirectories bool }
		}
		p := s.command(ctx, "backend", "features", s.at(""))
		out, err := p.Output()
		if err == nil {
			err = json.Unmarshal(out, &answer)
		}
		if err != nil {
			return p.explain(err)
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
