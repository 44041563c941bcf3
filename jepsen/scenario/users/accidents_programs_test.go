package users

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

const saveInVim = "vim -N -u NONE -i NONE --not-a-term -c 'normal Oline' -c wq "

// program repeats a step in the home, such as a save or a commit.
type program struct {
	s     *story
	files []string // prefixes of the paths that it changes
	step  func() error
	steps int    // how many were acknowledged
	busy  bool   // its files can change
	halt  func() // ends the repetition
}

func (p *program) once() {
	if err := p.step(); err != nil {
		p.s.t.Errorf("the program that writes %s has failed: %v", p.files[0], err)
		return
	}
	p.steps++
}

// start repeats the step. Pauses grow with the time of a step, so that a slow machine is not also given more work.
func (p *program) start(pace time.Duration) {
	stepAndPause := func() <-chan time.Time {
		began := time.Now()
		p.once()
		return time.After(pace + 5*time.Since(began))
	}
	next := stepAndPause()
	quit, done := make(chan struct{}), make(chan struct{})
	p.busy = true
	p.halt = func() { close(quit); <-done }
	go func() {
		defer close(done)
		for {
			select {
			case <-quit:
				return
			case <-next:
				next = stepAndPause()
			}
		}
	}()
}

// rest ends the repetition, after the current step.
func (p *program) rest() {
	if p.halt != nil {
		p.halt()
		p.halt = nil
	}
}

func (p *program) stop() {
	p.rest()
	p.busy = false
}

func (s *story) startPrograms() {
	repeat := func(script string, files ...string) *program {
		p := &program{s: s, files: files, step: func() error {
			if out, err := s.work.Try(scenario.Owner, script); err != nil {
				return fmt.Errorf("%s: %w\n%s", script, err, out)
			}
			return nil
		}}
		s.programs = append(s.programs, p)
		p.start(oneOf(s, 2*time.Second, 3*time.Second, 4*time.Second))
		return p
	}
	s.editor = repeat("cd lab; "+saveInVim+"run.sh", "lab/run.sh", "lab/.run.sh.", "lab/4913")
	s.git = repeat("cd src; echo line >>log; git commit -qam work", "src/.git/", "src/log")
	s.build = repeat("cd src; touch main.c; make", "src/hello")
	s.openDatabase("lab/db.wal", "wal")
	s.openDatabase("lab/db.journal", "delete")
}

func (s *story) stopPrograms() {
	for _, p := range s.programs {
		p.stop()
	}
	for _, d := range s.databases {
		d.close()
	}
}

// database is a SQLite shell. Each step commits one row.
type database struct {
	program
	shell  *exec.Cmd // nil once it has ended
	input  io.WriteCloser
	output *bufio.Reader
}

func (s *story) openDatabase(file, journalMode string) {
	words := append(strings.Fields(string(scenario.Owner)), "sqlite3", "-bail", "-init", "/dev/null",
		s.work.Dir+"/"+file)
	shell := exec.Command(words[0], words[1:]...)
	input, err := shell.StdinPipe()
	require.NoError(s.t, err)
	output, err := shell.StdoutPipe()
	require.NoError(s.t, err)
	shell.Stderr = shell.Stdout
	require.NoError(s.t, shell.Start())
	d := &database{shell: shell, input: input, output: bufio.NewReader(output)}
	commit := func() error { return d.execute("insert into commits values(1)") }
	d.program = program{s: s, files: []string{file}, step: commit}
	s.databases = append(s.databases, d)
	s.programs = append(s.programs, &d.program)
	require.NoError(s.t, d.execute("pragma journal_mode="+journalMode+`; begin; create table commits(n);
		create table ballast as select 0 as dirty, zeroblob(3000) from generate_series(1, 40); commit`))
	d.start(oneOf(s, 500*time.Millisecond, time.Second))
}

// execute returns when the shell has acknowledged the statements.
func (d *database) execute(sql string) error {
	if _, err := fmt.Fprintf(d.input, "%s;\n.print #\n", sql); err != nil {
		return err
	}
	if out, err := d.output.ReadString('#'); err != nil {
		return fmt.Errorf("%s: %w\n%s", sql, err, out)
	}
	return nil
}

func (d *database) close() {
	d.stop()
	if d.shell != nil {
		d.input.Close()
		_ = d.shell.Wait() // execute has reported any error, and the checks follow
		d.shell = nil
	}
}

func (d *database) stayBusy() { d.s.tell("%s stays busy", d.files[0]) }

func (d *database) stayOpen() {
	d.rest()
	d.s.tell("%s stays open", d.files[0])
}

func (d *database) commitAndClose() {
	d.rest()
	d.once()
	d.close()
	d.s.tell("%s is closed after a commit", d.files[0])
}

// kill leaves a WAL or a hot journal, of a transaction that has exceeded the cache.
func (d *database) kill() {
	d.rest()
	require.NoError(d.s.t, d.execute("pragma cache_size=10; begin; update ballast set dirty=1"))
	require.NoError(d.s.t, d.shell.Process.Kill())
	d.close()
	d.s.tell("%s is killed in a transaction", d.files[0])
}
