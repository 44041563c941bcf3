package tutorial

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

var releasePrograms func()

// buildPrograms runs at the first test that is not skipped.
var buildPrograms = sync.OnceValues(func() (dir string, err error) {
	dir, releasePrograms, err = programs.Build("../../cmd", "../../cmd/eggss3")
	return dir, err
})

func TestMain(m *testing.M) {
	m.Run()
	if releasePrograms != nil {
		releasePrograms()
	}
}

// session is a user's two terminals, in a directory that has the programs in bin/.
type session struct {
	t   *testing.T
	dir string

	dev      *exec.Cmd // in the first terminal; nil: none runs
	devEnded chan error

	input  io.Writer // of the shell in the second terminal
	output *os.File
}

// newSession returns a session that has the programs of `make cluster`.
func newSession(t *testing.T) *session {
	t.Helper()
	s := newSessionWithoutPrograms(t)
	s.build("cluster")
	return s
}

// newSessionWithoutPrograms moves the test's goroutine to a new network namespace. Only that goroutine may use the
// session.
func newSessionWithoutPrograms(t *testing.T) *session {
	t.Helper()
	needs.Nodes(t)
	needs.Mount(t)
	needs.Programs(t, "bash", "ip")
	_, err := buildPrograms() // while the test can still download modules
	require.NoError(t, err)
	s := &session{t: t, dir: t.TempDir()}
	runtime.LockOSThread() // never unlocked, so no other goroutine gets this thread
	require.NoError(t, syscall.Unshare(syscall.CLONE_NEWNET))
	t.Cleanup(s.interrupt)
	s.startShell()
	s.expect("ip link set lo up", "")
	return s
}

// build puts the programs into bin/ that make builds for the targets. It returns the recipe's last command.
func (s *session) build(targets string) (last string) {
	s.t.Helper()
	commands := strings.TrimSpace(recipe(s.t, targets))
	installPrograms(s.t, commands, filepath.Join(s.dir, "bin"))
	return commands[strings.LastIndex(commands, "\n")+1:]
}

// bash returns a shell without the settings of the user who runs the tests.
func (s *session) bash(output *os.File, args ...string) *exec.Cmd {
	cmd := exec.Command("bash", args...)
	cmd.Dir = s.dir
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "EGGS_SETTINGS=" + os.DevNull,
		programs.TracesVariable + "=" + os.Getenv(programs.TracesVariable),
	}
	cmd.Stdout, cmd.Stderr = output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	return cmd
}

func (s *session) startShell() {
	r, w, err := os.Pipe()
	require.NoError(s.t, err)
	defer w.Close()
	s.output = r
	shell := s.bash(w, "-o", "pipefail")
	s.input, err = shell.StdinPipe()
	require.NoError(s.t, err)
	require.NoError(s.t, shell.Start())
	s.t.Cleanup(func() {
		_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // with a command that hangs
		_ = shell.Wait()
		r.Close()
	})
}

// try runs a command in the second terminal. It returns an error if the output or the exit code is unexpected.
func (s *session) try(command, want string) error {
	s.t.Helper()
	_, err := fmt.Fprintf(s.input, "{ %s\n} </dev/null; printf '\\0%%d\\n' $?\n", command)
	require.NoError(s.t, err)
	require.NoError(s.t, s.output.SetReadDeadline(time.Now().Add(wait.Limit)))
	r := bufio.NewReader(s.output)
	got, err := r.ReadString(0)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", command, err, got)
	}
	got = strings.TrimSuffix(got, "\x00")
	var code int
	_, err = fmt.Fscanln(r, &code)
	require.NoError(s.t, err)
	failed := code != 0
	if failed != strings.HasSuffix(command, "# fails") {
		return fmt.Errorf("%s: exit code %d\n%s", command, code, got)
	}
	return compare(command, got, want)
}

func (s *session) expect(command, want string) {
	s.t.Helper()
	if err := s.try(command, want); err != nil {
		s.t.Error(err)
	}
}

// startDev replaces the command in the first terminal, and compares its banner.
func (s *session) startDev(command, want string) {
	s.t.Helper()
	s.interrupt()
	out, err := os.Create(filepath.Join(s.dir, "terminal"))
	require.NoError(s.t, err)
	defer out.Close()
	dev := s.bash(out, "-c", "exec "+command)
	require.NoError(s.t, dev.Start())
	s.dev = dev
	s.devEnded = make(chan error, 1)
	go func() { s.devEnded <- dev.Wait() }()
	wait.Until(s.t, "the banner of eggs dev", func() bool {
		return len(s.devEnded) > 0 || strings.Contains(s.terminal(), "Ctrl-C stops")
	})
	require.NoError(s.t, compare(command, s.terminal(), want))
}

// terminal returns what the command in the first terminal has printed.
func (s *session) terminal() string {
	text, err := os.ReadFile(filepath.Join(s.dir, "terminal"))
	require.NoError(s.t, err)
	return string(text)
}

// await waits until the first terminal shows these lines.
func (s *session) await(lines string) {
	s.t.Helper()
	wait.NoError(s.t, "output in the first terminal", func() error {
		return compare("eggs dev", s.terminal(), "…\n"+lines+"…\n")
	})
}

// interrupt presses Ctrl-C in the first terminal.
func (s *session) interrupt() {
	if s.dev == nil {
		return
	}
	_ = s.dev.Process.Signal(syscall.SIGINT) // if it has ended already, devEnded has the cause
	s.dev = nil
	if err := <-s.devEnded; err != nil {
		s.t.Errorf("eggs dev: %v\n%s", err, s.terminal())
	}
}

// compare matches the whole output of a command against lines that may contain "…".
func compare(command, got, want string) error {
	var pattern strings.Builder
	for line := range strings.Lines(want) {
		if line == "…\n" {
			pattern.WriteString(`(?:.*\n)*`)
		} else {
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*"))
		}
	}
	if !regexp.MustCompile("^" + pattern.String() + "$").MatchString(got) {
		return fmt.Errorf("%s printed:\n%swant:\n%s", command, got, want)
	}
	return nil
}
