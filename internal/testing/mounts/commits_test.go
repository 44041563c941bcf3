package mounts

import (
	"fmt"
	"io"
	"testing"
	"time"

	"eggsfs/internal/testing/bubble"
	"eggsfs/wire"
)

// commitsOfTar returns how many log entries it takes to unpack directories of small files, as tar(1) does: each file by
// O_EXCL, in a directory that was just made.
func commitsOfTar(t *testing.T, top string, dirs, filesEach int) (n int) {
	bubble.Run(t, func(t *testing.T) {
		s := newScenario(t, 1, withLeases, io.Discard)
		s.machines = []*machine{s.boot(false)}
		unpack := func(p *process) {
			root := s.newName(top, "tree")
			_, err := p.mkdir(root)
			p.ok(err)
			for range dirs {
				dir := s.newName(root, "dir")
				_, err := p.mkdir(dir)
				p.ok(err)
				for range filesEach {
					p.put(s.newName(dir, "file"), createNew, s.token())
				}
			}
			p.sleep(idleTime)
		}
		count := func(sign int) {
			for _, entries := range s.cluster.Groups() {
				n += sign * int(entries)
			}
		}
		time.Sleep(idleTime)
		count(-1)
		s.mu.Lock()
		s.spawn(s.machines[0], unpack)
		s.supervise()
		s.mu.Unlock()
		count(1)
		if err := s.end(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// checkCommitsOfTar compares three trees, so that what each run costs once does not count.
func checkCommitsOfTar(t *testing.T, top string) error {
	const (
		dirs, files = 4, 5
		perFile     = 1.25
		perDir      = 4
	)
	small := commitsOfTar(t, top, dirs, files)
	moreFiles, moreDirs := commitsOfTar(t, top, dirs, 3*files)-small, commitsOfTar(t, top, 3*dirs, files)-small
	if moreFiles > perFile*2*dirs*files || moreDirs-moreFiles > perDir*2*dirs {
		return fmt.Errorf("%s: %d more files take %d more, and %d in %d more directories; want %v and %v for each",
			cheapNames, 2*dirs*files, moreFiles, moreDirs, 2*dirs, perFile, perDir)
	}
	return nil
}

// TestCommitsOfTar checks that exclusive names and registrations cost no commit for each file in a new directory.
func TestCommitsOfTar(t *testing.T) {
	for _, top := range []string{writeOnceDir, changeableDir} {
		if err := checkCommitsOfTar(t, top); err != nil {
			t.Errorf("in %s: %v", top, err)
		}
	}
}

// TestQueriesOfTar checks that a new directory costs one query, for its lease. The path checks of the changes below it
// cost none.
func TestQueriesOfTar(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const branches, depth = 8, 2
		s := newScenario(t, 1, withLeases, io.Discard)
		s.machines = []*machine{s.boot(false)}
		var queries int
		unpack := func(p *process) {
			root := s.newName(writeOnceDir, "tree")
			_, err := p.mkdir(root)
			p.ok(err)
			for i := range 1 + branches {
				if i == 1 { // the first one has leased the ancestors
					queries = -s.cluster.Count(wire.MethodShardQuery)
				}
				dir := root
				for range depth {
					dir = s.newName(dir, "dir")
					_, err := p.mkdir(dir)
					p.ok(err)
				}
				p.put(s.newName(dir, "file"), createNew, s.token())
			}
			queries += s.cluster.Count(wire.MethodShardQuery)
		}
		s.mu.Lock()
		s.spawn(s.machines[0], unpack)
		s.supervise()
		s.mu.Unlock()
		if err := s.end(); err != nil {
			t.Error(err)
		}
		if queries != branches*depth {
			t.Errorf("%d directories took %d queries", branches*depth, queries)
		}
	})
}
