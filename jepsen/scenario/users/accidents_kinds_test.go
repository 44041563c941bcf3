package users

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"eggsfs/jepsen/scenario"
)

// furniture is the home before the programs start. Some files have an earlier version, and one was removed on purpose.
// Two have hard links, one of them outside lab. A job has compacted the parts of a table.
const furniture = `mkdir -p lab/data/{raw,empty,table} backup/raw
	for i in 1 2; do seq $i >lab/data/table/part$i; done; cat lab/data/table/part* >lab/data/table/all
	fill() { for f; do { echo "$f"; head -c 600 /dev/urandom | base64; } >"$f"; done; }
	fill lab/{result,draft.txt,obsolete.csv}; rm lab/obsolete.csv
	fill lab/{1.csv,2.csv,"Anna's table.csv",result,draft.txt,notes.txt} lab/data/{a,kept,raw/b,raw/c}.dat
	head -c 300K /dev/urandom >lab/data/large.dat; ln -s raw/b.dat lab/data/latest
	ln lab/data/a.dat lab/data/raw/same.dat; ln lab/data/raw/c.dat outside.dat
	cp -p lab/data/kept.dat backup; echo stale >backup/a.dat; echo stale too >backup/raw/b.dat
	: >lab/run.sh; chmod +x lab/run.sh
	sleep 1.1; find lab/data/table -name 'part*' -delete; sync .`

// sourceTree is the rest of the home.
const sourceTree = `mkdir -p src/plots; cd src
	echo 'int main(void) { return 0; }' >main.c; echo 'hello*' >.gitignore; : >log
	printf 'hello: hello.o\nhello.o: main.c\n\tgcc -c -o $@ main.c\nclean:\n\trm -f hello hello.o\n' >Makefile
	git init -q --template=; git config user.name Anna; git config user.email anna@example.org
	git config gc.autoDetach false; git add .
	for f in todo.txt plots/{1,2}.svg; do echo $f >$f; done; sync .`

// remedy is the beginning of a command of the users' page.
type remedy string

const (
	deletedFile  remedy = "eggs undelete"
	replacedFile remedy = "eggs undelete --as previous"
	severalFiles remedy = "eggs undelete -r"
)

type accident struct {
	dir, script string
	remedy      remedy
	target      string // the remedy's path, relative to dir
	removes     string // a prefix of the programs' files that are lost
	moves       string // a file that has only changed its name
	by          string // the program, if the script does not begin with it
	erased      string // a file that exceeds the home's budget, and is gone when she notices
}

// program is the name by which the user knows her accident.
func (a accident) program() string { return cmp.Or(a.by, strings.Fields(a.script)[0]) }

// hits reports whether the accident removes a program's file.
func (a accident) hits(file string) bool {
	return a.removes != "" && strings.HasPrefix(file, a.removes)
}

// Both jobs run long enough for a mount to write parts of their output back.
const (
	rerun     = "bash -c 'for i in {1..12}; do echo $i; sleep 1; done' >result"
	killedJob = "bash -c 'exec >result; echo 1; sleep 6; echo 2; kill -9 $$' || :"
)

var accidents = []accident{
	{dir: "lab", script: "rm 1.csv", remedy: deletedFile, target: "1.csv"},
	{dir: "lab", script: "rm *.csv", remedy: severalFiles, target: "."},
	{dir: "lab", script: "rm db.*", remedy: severalFiles, target: ".", removes: "lab/db."},
	{dir: "lab", script: "rm -r data", remedy: severalFiles, target: "data"},
	{dir: ".", script: "rm -r lab", remedy: severalFiles, target: "lab", removes: "lab/"},
	{dir: ".", script: "rm -rf src", remedy: severalFiles, target: "src", removes: "src/"},
	{dir: "src", script: "git clean -fdq", remedy: severalFiles, target: "."},
	{dir: "lab", script: "rsync -a --delete ../backup/ data/", remedy: severalFiles, target: "data"},
	{dir: "lab", script: "mv notes.txt draft.txt", remedy: replacedFile, target: "draft.txt", moves: "lab/notes.txt"},
	{dir: "lab", script: "cp notes.txt draft.txt", remedy: replacedFile, target: "draft.txt"},
	{dir: "lab", script: "sort draft.txt >draft.txt", remedy: replacedFile, target: "draft.txt"},
	{dir: "lab", script: rerun, remedy: replacedFile, target: "result"},
	{dir: "lab", script: killedJob, remedy: replacedFile, target: "result"},
	{dir: "lab", script: "sed -i s/^/x/ *.csv", remedy: severalFiles, target: "."},
	{dir: "lab", script: "cp -r ../backup/. data", remedy: severalFiles, target: "data"},
	{
		dir: "lab", script: `for f in *.csv; do mv "$f" archive; done`, by: "mv", remedy: severalFiles, target: ".",
		moves: "lab/archive",
	},
	{dir: "lab", script: "rm *.csv; sleep 2; echo again >1.csv; sleep 2; rm *.csv", remedy: severalFiles, target: "."},
	{dir: "lab", script: "rm -r data", remedy: severalFiles, target: "data", erased: "lab/data/huge.dat"},
}

// accidentOf returns the accident of a seed. They take turns, so that consecutive seeds cover them all.
func accidentOf(n uint64) accident {
	turn := len(accidents)
	if slices.Contains(bugSeeds, n) {
		turn = 13 // so many there were
	}
	return accidents[(n-1)%uint64(turn)]
}

// vacate stops the programs whose files the accident will remove. For some, it leaves that to the function that it
// returns, which runs just before the accident.
func (s *story) vacate() (lastMoment func()) {
	late := oneOf(s, false, true, true)
	var endings []func()
	for _, p := range []*program{s.editor, s.git, s.build} {
		switch {
		case !s.accident.hits(p.files[0]):
		case p == s.git && late:
			endings = append(endings, func() { p.stop(); p.once(); s.tell("git has just committed") })
		default:
			p.stop()
		}
	}
	for _, d := range s.databases {
		end := oneOf(s, d.commitAndClose, d.commitAndClose, d.kill)
		switch {
		case !s.accident.hits(d.files[0]):
		case late:
			endings = append(endings, end)
		default:
			end()
		}
	}
	return func() {
		for _, end := range endings {
			end()
		}
	}
}

// workOn is what happens until she notices the accident. Afterwards only databases can be open.
func (s *story) workOn() {
	s.pause(1, 2)
	s.editor.stop()
	s.git.stop()
	s.build.stop()
	for _, d := range s.databases {
		if d.shell != nil {
			oneOf(s, d.stayBusy, d.stayOpen, d.commitAndClose)()
		}
	}

	a := s.accident
	target := path.Join(a.dir, a.target)
	further := func(what string, possible bool, do func()) {
		if oneOf(s, false, true) && possible {
			s.tell("further work: %s", what)
			do()
		}
	}
	script := func(text string) func() { return func() { s.work.OK(scenario.Owner, text) } }
	removedTree := strings.HasPrefix(a.script, "rm -r")
	further("a job creates the tree again", removedTree, script("mkdir "+target+"; echo new >"+target+"/new.out"))
	further("an edit of the replaced file", a.remedy == replacedFile, script(saveInVim+target))
	further("git commit", !a.hits("src/"), s.git.once)
	further("make clean", !a.hits("src/"), script("make -C src clean"))
	lifetime := oneOf(s, "0", "3")
	further("a job has a temporary file for "+lifetime+" s", true,
		script("cd "+a.dir+"; echo 1 >job.tmp; sleep "+lifetime+"; rm job.tmp"))
	further("a save in vim", !a.hits(s.editor.files[0]), s.editor.once)
	s.pause(0, 0, 1)
}
