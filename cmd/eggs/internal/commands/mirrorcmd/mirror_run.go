package mirrorcmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/mirror"
	"eggsfs/internal/maintenance/mirror/transfer"
	"eggsfs/wire"
)

// Exit codes of `eggs mirror run`, after which packaging/eggs-mirror@.service does not restart it.
const (
	ExitFenced = 7
	ExitFatal  = 8
)

// The pauses between failed attempts double from the first to the longest.
const firstMirrorPause, longestMirrorPause = time.Second, time.Minute

// mirrorMemory is the soft limit in bytes of the Go runtime, which keeps the process below 512 MiB. The transfers and
// the pool of their buffers hold up to 320 MiB, and garbage could otherwise double that.
const mirrorMemory = 448 << 20

// mirrorRun is the state of `eggs mirror run`.
type mirrorRun struct {
	o             *cli.Options
	path          string // of the volume
	sourceKeyFile string
	every         time.Duration
	once          bool

	config  mirror.Config
	waiting *mirrors.Writer // records why the source is unreachable, until mirror takes over
	mirror  *mirror.Mirror
	meter   mirrorMeter
}

func mirrorRunCommand(o *cli.Options) *cobra.Command {
	r, every := &mirrorRun{o: o}, cli.ExpiryFlag(5*time.Minute)
	cmd := &cobra.Command{
		Use: "run VOLUME --source-key-file FILE", Short: "copy the changes of a volume's source, round after round",
		Args: cli.Args(cobra.ExactArgs(1)),
		Long: `run keeps a replica up to date. It needs a client key of the source, and keeps no local state: it
can be stopped at any time, and resumes on any machine. It fences an earlier run of the volume.
It prints a line for each round, or with -o json an object. While a cluster is unreachable or a
round fails, it retries for ever, and 'eggs mirror list' shows why. SIGTERM ends it with code 0,
or with --once with code 1.

With --once it retries nothing, and succeeds only when the replica has all that the source had
at the start of the command.

A mirror never deletes on doubt. It stops, and names one of these flags, which apply to the
first round only. Both keep a snapshot of what they discard.

  --resync    the two sides have no snapshot in common: compare the whole trees
  --rollback  the volume was changed after its last round: undo those changes

` + cli.ExitCodes + `
Also: 7 another run, follow or promote has taken over, 8 stopped until an operator decides.`,
		Example: "  eggs mirror run /dr/ann --source-key-file ann.key --every 1m --rate 100MiB\n" +
			"  eggs mirror run /dr/ann --source-key-file ann.key --once",
		RunE: func(cmd *cobra.Command, a []string) error {
			if r.once && cmd.Flags().Changed("every") {
				return cli.Usage(errors.New("run: --once and --every exclude each other"))
			}
			r.path, r.every, r.config.Rate = a[0], time.Duration(every), max(r.config.Rate, 0)
			if debug.SetMemoryLimit(-1) == math.MaxInt64 { // GOMEMLIMIT is not set
				defer debug.SetMemoryLimit(debug.SetMemoryLimit(mirrorMemory))
			}
			r.o.StreamMemory = transfer.Memory
			defer r.close()
			return r.run(cmd.Context())
		},
	}
	addSourceKeyFlag(cmd, &r.sourceKeyFile)
	cli.AddRateFlag(cmd, &r.config.Rate, "transfer")
	f := cmd.Flags()
	f.Var(&every, "every", "time from the start of one round to the start of the next")
	f.BoolVar(&r.once, "once", false, "bring the replica up to date, and exit")
	f.BoolVar(&r.config.Resync, "resync", false, "make the replica equal to a source that shares no snapshot with it")
	f.BoolVar(&r.config.Rollback, "rollback", false, "discard the changes that the volume has had since its last round")
	return cmd
}

func (r *mirrorRun) close() {
	for _, c := range []*client.Client{r.config.Source, r.config.Replica} {
		if c != nil {
			c.Close()
		}
	}
}

func (r *mirrorRun) run(ctx context.Context) error {
	for pause := firstMirrorPause; ; {
		began := time.Now()
		done, err := r.attempt(ctx)
		wait := time.Until(began.Add(r.every))
		switch {
		case err == nil && r.once && len(done.Failed) > 0:
			return cli.Partly(fmt.Errorf("%s: the round is partial: the source could not read %s", cli.Quoted(r.path),
				display.Count(len(done.Failed), "file")))
		case err == nil && r.once:
			return nil
		case err == nil:
			pause = firstMirrorPause
		case ctx.Err() != nil:
		case mirrors.IsFenced(err):
			r.o.Warn("%s: %s. If 'eggs mirror list' still shows the volume, and no other 'eggs mirror run' is active, "+
				"start this one again", cli.Quoted(r.path), wire.MirrorFenced)
			return cli.ExitWith(ExitFenced)
		case mirror.IsFatal(err):
			r.o.Warn("%s", cli.UserMessage(err)) // it ends with advice
			return cli.ExitWith(ExitFatal)
		case r.once || r.mirror == nil && !isTemporary(err):
			return err
		case errors.Is(err, eggs.WrongCluster): // a client never accepts another cluster, so only a restart helps
			r.o.Warn("%s: another cluster answers in place of the source's or the replica's, as after a restore "+
				"from a backup: start this command again", cli.Quoted(r.path))
			return cli.ExitWith(cli.ExitFailure)
		default:
			r.o.Warn("%s; retrying in %s", cli.UserMessage(err), display.Duration(pause))
			wait, pause = pause, min(2*pause, longestMirrorPause)
		}
		if ctx.Err() != nil || !backoff.Sleep(ctx, wait) {
			if r.once {
				return cli.Plain(cli.Quoted(r.path)+": interrupted; the next run resumes the round", ctx.Err())
			}
			r.o.Say("%s: stopped", cli.Quoted(r.path))
			return nil
		}
	}
}

// isTemporary reports whether the start may succeed later with the same arguments and keys.
func isTemporary(err error) bool { return isUnreachable(err) || eggs.KindOf(err) == eggs.Busy }

// attempt runs a round, and before it what is left of the start.
func (r *mirrorRun) attempt(ctx context.Context) (mirror.Report, error) {
	if r.mirror == nil {
		if err := r.start(ctx); err != nil {
			return mirror.Report{}, err
		}
	}
	began := time.Now()
	stop := r.meter.show(ctx, r.o, r.path)
	done, err := r.mirror.Round(ctx)
	stop()
	if err != nil {
		return done, mirrorError(r.path, err)
	}
	return done, printRound(r.o, r.path, done, time.Since(began))
}

// start connects to both clusters, and takes over the mirror. After an error it can be repeated.
func (r *mirrorRun) start(ctx context.Context) (err error) {
	cfg := &r.config
	if cfg.Replica == nil {
		if cfg.Replica, err = r.o.Open(ctx); err != nil {
			return err
		}
	}
	if cfg.Source == nil {
		if err := r.connectSource(ctx); err != nil {
			return err
		}
	}
	if r.waiting != nil { // a process that has taken over meanwhile must keep the mirror
		if err := r.waiting.Update(ctx, func(m *wire.Mirror) { m.Error = "" }); err != nil {
			return mirrorError(r.path, err)
		}
		r.waiting = nil
	}
	cfg.Progress, cfg.Logger = r.meter.set, r.logger()
	r.mirror, err = mirror.Start(ctx, *cfg)
	return mirrorError(r.path, err)
}

// connectSource connects to the source. If that is unreachable, it records the reason in the mirror. A command that
// gives up records nothing, since it would fence a process that may be working.
func (r *mirrorRun) connectSource(ctx context.Context) error {
	var m *wire.Mirror
	var err error
	if r.waiting != nil {
		m = r.waiting.Record()
	} else if m, err = mirrorAt(ctx, r.config.Replica, r.path); err != nil {
		return err
	}
	r.config.Volume = eggs.InodeID(m.Volume)
	source, cause := openSource(ctx, r.o, m, r.sourceKeyFile)
	r.config.Source = source
	mayTakeOver := !r.once && isTemporary(cause) && m.State != wire.Mirror_PROMOTING
	if cause == nil || ctx.Err() != nil || r.waiting == nil && !mayTakeOver {
		return mirrorError(r.path, cause)
	}
	if r.waiting == nil {
		r.waiting, err = mirrors.TakeOver(ctx, r.config.Replica, r.config.Volume)
	}
	if err == nil {
		err = r.waiting.Update(ctx, func(m *wire.Mirror) { m.Error = cause.Error() })
	}
	if err != nil && !isTemporary(err) {
		cause = err
	}
	return mirrorError(r.path, cause)
}

// logger returns the logger for what package mirror says within a round.
func (r *mirrorRun) logger() *slog.Logger {
	level := slog.LevelInfo
	if r.o.Quiet {
		level = slog.LevelWarn
	}
	return slog.New(slog.NewTextHandler(&r.meter, &slog.HandlerOptions{Level: level}))
}
