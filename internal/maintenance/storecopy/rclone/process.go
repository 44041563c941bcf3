// Package rclone is an objects.Store that runs the program rclone, which takes its settings from the environment.
// Small objects pass through temporary files, so that one process transfers many. Large ones pass through a pipe.
package rclone

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/storecopy/objects"
)

const (
	// oldestMinor is that of rclone 1.60, the oldest whose flags, log and spelling of names are tested.
	oldestMinor = 60
	// stopDelay is how long rclone has to abort its multipart uploads before it is killed.
	stopDelay = 10 * time.Second
	// maxPlainBytes keeps rclone's usage text, or a stack trace, out of an error.
	maxPlainBytes = 500
	// rclone's exit codes for a directory and a file that do not exist.
	exitNoDirectory, exitNoFile = 3, 4
)

// Config says where a Store is.
type Config struct {
	Remote string   // REMOTE:BUCKET/PREFIX, or an absolute path
	Temp   string   // a private directory, by its absolute path
	Lock   *os.File // rclone inherits it, and so excludes the next run if only its parent is killed; may be nil
	Writes bool     // New checks that new objects can be read

	PipeBytes int64         // the size from which an object is piped; 0: 128 MiB
	MaxIdle   time.Duration // how long rclone may make no progress; 0: three times its timeout
	Hung      func()        // is called, also concurrently, when rclone is ended for that; may be nil
}

// Store implements objects.Store.
type Store struct {
	cfg            Config
	hasDirectories *bool // nil: not asked yet
	mayDeadlock    bool  // see withKeys
	hasDeadlocked  atomic.Bool
}

// New fails if rclone is missing or too old.
func New(ctx context.Context, cfg Config) (*Store, error) {
	cfg.Remote = strings.TrimSuffix(cfg.Remote, "/")
	cfg.PipeBytes = cmp.Or(cfg.PipeBytes, pipeBytes)
	cfg.MaxIdle = cmp.Or(cfg.MaxIdle, maxIdle())
	s := &Store{cfg: cfg}
	out, err := s.newProcess(ctx, "version").output()
	if err != nil {
		return nil, fmt.Errorf("run 'rclone version': %w; rclone 1.%d or newer must be installed", err, oldestMinor)
	}
	s.mayDeadlock = regexp.MustCompile(`^rclone v?1\.6[0-2]\b`).Match(out)
	if err := checkVersion(string(out)); err != nil || !cfg.Writes {
		return s, err
	}
	return s, s.checkClass(ctx)
}

func checkVersion(output string) error {
	line, _, _ := strings.Cut(output, "\n")
	var major, minor int
	if _, err := fmt.Sscanf(strings.Replace(line, " v", " ", 1), "rclone %d.%d", &major, &minor); err != nil {
		return fmt.Errorf("'rclone version' prints %q, which names no version", line)
	}
	if major < 1 || major == 1 && minor < oldestMinor {
		return fmt.Errorf("%s is too old: install rclone 1.%d or newer", line, oldestMinor)
	}
	return nil
}

func (s *Store) String() string { return s.cfg.Remote }

// at keeps the slash of a directory. Otherwise rclone asks for an object of that name, which a key may not permit.
func (s *Store) at(key string) string { return s.cfg.Remote + "/" + key }

// process is one call of rclone.
type process struct {
	*exec.Cmd
	cfg      *Config
	log      log
	ctx      context.Context // ends with the process
	cancel   context.CancelCauseFunc
	watchdog sync.WaitGroup
	to       string // the directory of the store that it writes
}

func (s *Store) newProcess(ctx context.Context, args ...string) *process {
	p := &process{cfg: &s.cfg}
	p.ctx, p.cancel = context.WithCancelCause(ctx)
	p.Cmd = exec.CommandContext(p.ctx, "rclone", args...)
	// A killed rclone would leave its temporary names behind. Versions that have none ignore the variable.
	p.Env = append(os.Environ(), "RCLONE_INPLACE=true")
	p.Stderr = &p.log
	p.log = log{badNames: map[string]bool{}, onError: p.limitTimeouts()}
	p.Cancel = p.terminate
	p.WaitDelay = stopDelay
	if s.cfg.Lock != nil {
		p.ExtraFiles = []*os.File{s.cfg.Lock}
	}
	return p
}

func (s *Store) command(ctx context.Context, args ...string) *process {
	// With --links, a local destination would get real symlinks, and rclone would write through them. Periodic
	// statistics would look like progress.
	args = append(args, "--retries=1", "--use-json-log", "--no-unicode-normalization", "--links=false",
		"--progress=false", "--log-file=", "--stats=1000h")
	if args[0] != "mkdir" { // the key may not be allowed to create buckets
		args = append(args, "--s3-no-check-bucket")
	}
	return s.newProcess(ctx, args...)
}

// withKeys passes a command for some keys to run. rclone finds them without a listing, which could be long. But before
// 1.63 it deadlocks once each of its checkers has failed. After that has happened, the command and all later ones list.
func (s *Store) withKeys(ctx context.Context, keys []string, run func(*process) error, args ...string) error {
	for {
		lists := len(keys) > 1 && s.hasDeadlocked.Load()
		p := s.command(ctx, args...)
		p.Args = append(p.Args, "--files-from-raw=-", fmt.Sprint("--no-traverse=", !lists))
		p.Stdin = strings.NewReader(strings.Join(keys, "\n") + "\n")
		err := run(p)
		deadlocked := s.mayDeadlock && len(keys) > 1 && errors.Is(err, objects.ErrHung)
		if lists || !deadlocked {
			return err
		}
		s.hasDeadlocked.Store(true)
	}
}

// Start starts the process and its watchdog.
func (p *process) Start() error {
	if err := p.Cmd.Start(); err != nil {
		p.cancel(nil)
		return err
	}
	p.watchdog.Go(p.watch)
	return nil
}

// Wait waits for the process, and ends its watchdog.
func (p *process) Wait() error {
	defer p.watchdog.Wait()
	defer p.cancel(nil)
	return p.Cmd.Wait()
}

func (p *process) run() error {
	if err := p.Start(); err != nil {
		return p.explain(err)
	}
	return p.explain(p.Wait())
}

func (p *process) output() ([]byte, error) {
	var out bytes.Buffer
	p.Stdout = &out
	err := p.run()
	return out.Bytes(), err
}

// decode runs a process that prints JSON.
func (p *process) decode(v any) error {
	out, err := p.output()
	if err != nil {
		return err
	}
	return p.explain(json.Unmarshal(out, v))
}

// read runs the process, and stops it if consume fails.
func (p *process) read(consume func(io.Reader) error) error {
	out, err := p.StdoutPipe()
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		return p.explain(err)
	}
	if err := consume(out); err != nil {
		p.signal(syscall.SIGKILL)
		_ = p.Wait()
		return err
	}
	return p.explain(p.Wait())
}

func (p *process) explain(err error) error {
	if err == nil {
		return nil
	}
	cause := cmp.Or(p.log.firstError, p.log.plain, p.log.last, "no message")
	if errors.Is(context.Cause(p.ctx), objects.ErrHung) {
		err = objects.ErrHung
	}
	err = fmt.Errorf("rclone %s at %s: %s (%w)", p.Args[1], p.cfg.Remote, display.Line(cause), err)
	p.log.noteCause(cause)
	for _, c := range p.log.causes {
		if c == objects.ErrPassing { // its words tell a reader nothing
			err = combine(err, c)
		} else {
			err = fmt.Errorf("%w: %w", err, c)
		}
	}
	return combine(err, badNames{p.to, p.log.badNames})
}

func ignoreAbsent(err error) error {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if ok && !objects.IsInaccessible(err) && (exit.ExitCode() == exitNoDirectory || exit.ExitCode() == exitNoFile) {
		return nil
	}
	return err
}

// log keeps what matters of rclone's standard error.
type log struct {
	partial          []byte
	firstError, last string
	plain            string // the lines that are not JSON, such as those of a fatal error
	transfers        int
	causes           []error // of all errors, each once
	badNames         map[string]bool
	onError          func(message string)
}

func (l *log) noteCause(message string) {
	if c := classify(message); c != nil && !slices.Contains(l.causes, c) {
		l.causes = append(l.causes, c)
	}
}

func (l *log) Write(p []byte) (int, error) {
	l.partial = append(l.partial, p...)
	for {
		line, rest, complete := bytes.Cut(l.partial, []byte("\n"))
		if !complete {
			return len(p), nil
		}
		l.note(line)
		l.partial = rest
	}
}

func (l *log) note(line []byte) {
	var m struct {
		Level, Msg, Object string
		Stats              *struct{ Transfers int }
	}
	switch err := json.Unmarshal(line, &m); {
	case err != nil:
		if len(l.plain) < maxPlainBytes {
			l.plain = strings.TrimSpace(l.plain + " " + string(line))
		}
	case m.Stats != nil:
		l.transfers = m.Stats.Transfers
	case m.Level == "error":
		l.firstError = cmp.Or(l.firstError, m.Msg)
		l.noteCause(m.Msg)
		if classify(m.Msg) == objects.ErrBadName {
			l.badNames[m.Object] = true
		}
		l.onError(m.Msg)
	default:
		l.last = m.Msg
	}
}
