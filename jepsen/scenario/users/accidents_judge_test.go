package users

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// homeCopy has the type, permissions and content of each path in a home.
type homeCopy map[string]string

// anyContent stands in a homeCopy for a file that only its program can check.
const anyContent = "any content"

// copyOf reads the home, except for the files of busy programs.
func (s *story) copyOf(m machine) homeCopy {
	var changing []string
	for _, p := range s.programs {
		if p.busy {
			changing = append(changing, p.files...)
		}
	}
	home, files := os.DirFS(m.Dir), homeCopy{}
	require.NoError(s.t, fs.WalkDir(home, ".", func(name string, entry fs.DirEntry, err error) error {
		isChanging := slices.ContainsFunc(changing, func(p string) bool { return strings.HasPrefix(name+"/", p) })
		switch {
		case err != nil:
		case isChanging && entry.IsDir():
			return fs.SkipDir
		case isChanging:
		case entry.IsDir():
			files[name] = "a directory"
		case entry.Type() == fs.ModeSymlink:
			files[name], err = fs.ReadLink(home, name)
		default:
			files[name], err = modeAndContent(home, name)
		}
		return err
	}))
	return files
}

func modeAndContent(home fs.FS, name string) (string, error) {
	info, err := fs.Stat(home, name)
	if err != nil {
		return "", err
	}
	content, err := fs.ReadFile(home, name)
	return fmt.Sprintf("%v, %d bytes: %s", info.Mode(), len(content), content), err
}

// expectation is what the home must have after undelete.
type expectation struct {
	lost    homeCopy // as before the accident
	present homeCopy // as just before undelete
}

func (s *story) expect(before, present homeCopy) expectation {
	lost := homeCopy{}
	for _, p := range s.programs {
		if s.accident.hits(p.files[0]) {
			lost[strings.TrimSuffix(p.files[0], "/")] = anyContent
		}
	}
	for name, content := range before {
		if present[name] != content && name != s.accident.moves && name != s.accident.erased {
			lost[name] = content
		}
	}
	if len(lost) == 0 {
		s.t.Fatal("the accident has lost nothing")
	}
	return expectation{lost, present}
}

// lacking lists the lost files that are not back. A file whose name is taken may have a new name in its directory.
func (e expectation) lacking(got homeCopy) (names []string) {
	for name, content := range e.lost {
		back := got[name] == content
		if content == anyContent {
			back = got[name] != ""
		}
		if e.present[name] != "" {
			for other := range got {
				isNewNeighbour := e.present[other] == "" && path.Dir(other) == path.Dir(name)
				back = back || (isNewNeighbour && got[other] == content)
			}
		}
		if !back {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// judge compares the home with the expectation.
func (s *story) judge(want expectation) {
	got := s.copyOf(s.rescue)
	for _, name := range want.lacking(got) {
		s.t.Errorf("%s is not back: found %.60q, want %.60q", name, got[name], want.lost[name])
	}
	for _, name := range slices.Sorted(maps.Keys(want.present)) {
		// Undoing rsync may put back what it has overwritten. With --as, she has asked to keep the newer file.
		undone := s.accident.remedy == severalFiles && got[name] != "" && got[name] == want.lost[name]
		isMoveTarget := s.accident.remedy == severalFiles && name == s.accident.moves // it gets its first version
		if got[name] != want.present[name] && !undone && !isMoveTarget {
			s.t.Errorf("undelete has changed %s: found %.60q, want %.60q", name, got[name], want.present[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(got)) {
		if want.present[name] == "" && want.lost[name] == "" && !strings.HasPrefix(name, "src/.git/objects/") {
			s.tell("undelete has added %s: %.60q", name, got[name])
		}
	}
	if want.lost["lab/data/table/all"] != "" && got["lab/data/table/part1"] != "" {
		s.t.Error("the table has returned with the parts that were compacted before the accident")
	}
	const linked, link = "lab/data/a.dat", "lab/data/raw/same.dat"
	if wereDeleted := want.lost[link] != "" && want.present[linked] == ""; wereDeleted {
		s.rescue.OK(scenario.Owner, "test "+linked+" -ef "+link)
	}
	if want.lost["lab/data/raw/c.dat"] != "" {
		s.rescue.Refused(scenario.Owner, "test lab/data/raw/c.dat -ef outside.dat")
	}
}

// checkPrograms closes the databases, and runs the programs' own checks on the machine of the undelete.
func (s *story) checkPrograms() {
	s.stopPrograms()
	check := func(script, want string) {
		if out, err := s.rescue.Try(scenario.Owner, script); err != nil || out != want {
			s.t.Errorf("%s: printed %q, want %q; error: %v", script, out, want, err)
		}
	}
	const queries = "pragma integrity_check; select count(*) from commits; select sum(dirty) from ballast"
	for _, d := range s.databases {
		check(fmt.Sprintf("sqlite3 %s '%s'", d.files[0], queries), fmt.Sprintf("ok\n%d\n0\n", d.steps))
	}
	check("grep -c line lab/run.sh", fmt.Sprintln(s.editor.steps))
	check("cd src; git fsck --no-dangling; git diff --exit-code HEAD", "")
	check("cd src; echo >>log; git commit -qam after; git rev-list --count HEAD", fmt.Sprintln(s.git.steps+1))
	check("cd src; make -s; ./hello", "")
}
