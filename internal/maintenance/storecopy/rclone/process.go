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
	"slices"
	"strings"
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

	PipeBytes int64 // the size from which an object is piped; 0: 128 MiB
}

// Store implements objects.Store.
type Store struct {
	cfg            Config
	hasDirectories *bool // nil: not asked yet
}

// New fails if rclone is missing or too old.
func New(ctx context.Context, cfg Config) (*Store, error) {
	cfg.Remote = strings.TrimSuffix(cfg.Remote, "/")
	cfg.PipeBytes = cmp.Or(cfg.PipeBytes, pipeBytes)
	s := &Store{cfg: cfg}
	out, err := exec.CommandContext(ctx, "rclone", "version").Output()
	if err != nil {
		return nil, fmt.Errorf("run 'rclone version': %w; rclone 1.%d or newer must be installed", err, oldestMinor)
	}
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
	log    log
	remote string
}

func (s *Store) command(ctx context.Context, args ...string) *process {
	// With --links, a local destination would get real symlinks, and rclone would write through them.
	args = append(args, "--retries=1", "--use-json-log", "--no-unicode-normalization", "--links=false",
		"--progress=false", "--log-file=")
	if args[0] != "mkdir" { // the key may not be allowed to create buckets
		args = append(args, "--s3-no-check-bucket")
	}
	p := &process{Cmd: exec.CommandContext(ctx, "rclone", args...), remote: s.cfg.Remote}
	// A killed rclone would leave its temporary names behind. Versions that have none ignore the variable.
	p.Env = append(os.Environ(), "RCLONE_INPLACE=true")
	p.Stderr = &p.log
	p.Cancel = func() error { return p.Process.Signal(syscall.SIGTERM) }
	p.WaitDelay = stopDelay
	if s.cfg.Lock != nil {
		p.ExtraFiles = []*os.File{s.cfg.Lock}
	}
	return p
}

// commandFor is command for some keys, which rclone finds without a listing.
func (s *Store) commandFor(ctx context.Context, keys []string, args ...string) *process {
	p := s.command(ctx, append(args, "--files-from-raw=-", "--no-traverse")...)
	p.Stdin = strings.NewReader(strings.Join(keys, "\n") + "\n")
	return p
}

func (p *process) run() error { return p.explain(p.Run()) }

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
		_ = p.Process.Kill() // it may have ended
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
	err = fmt.Errorf("rclone %s at %s: %s (%w)", p.Args[1], p.remote, display.Line(cause), err)
	p.log.noteCause(cause)
	for _, c := range p.log.causes {
		err = fmt.Errorf("%w: %w", err, c)
	}
	return err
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
		Level, Msg string
		Stats      *struct{ Transfers int }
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
	default:
		l.last = m.Msg
	}
}
