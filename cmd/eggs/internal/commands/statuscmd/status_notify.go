package statuscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/alert"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/problems"
	"eggsfs/wire"
)

const notifyHelp = `--notify gives the status to a shell command on its standard input, and prints nothing. With
--state, the command runs only when the problems have changed for two checks in a row, and daily
while one lasts. Without it, the command always runs, which tests it. An unreachable cluster
counts as a problem, and so do warnings such as low-space, unless --ignore names them;
docs/guide/monitor.md lists them. The exit code is 0 unless the command fails or the
state can't be kept. The systemd unit eggs-alert.timer checks every five minutes.`

// checkTimeout bounds a check, so that a cluster that hangs is reported before systemd ends the unit.
const checkTimeout = 2 * time.Minute

// notifyFlags are the flags of `eggs status --notify`.
type notifyFlags struct{ command, config, state, ignore string }

func (f *notifyFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.command, "notify", "", "shell `command` that gets the status on standard input")
	flags.Var((*cli.TargetFlag)(&f.config), "notify-config",
		"`file` that sets COMMAND, and optionally IGNORE, EGGS_CLUSTER and EGGS_KEY_FILE")
	flags.Var((*cli.TargetFlag)(&f.state), "state", "`file` that remembers the problems between checks")
	flags.StringVar(&f.ignore, "ignore", "", "`warnings` that cause no notification, separated by commas")
}

func (f *notifyFlags) requested(given func(flag string) bool) bool {
	return slices.ContainsFunc([]string{"notify", "notify-config", "state", "ignore"}, given)
}

// applyConfig reads the file of --notify-config, and sets what no flag has set.
func (f *notifyFlags) applyConfig(o *cli.Options, given func(flag string) bool) error {
	c, err := alert.ReadConfig(f.config)
	if err != nil {
		return err
	}
	f.command = cmp.Or(f.command, c.Command)
	f.ignore = cmp.Or(f.ignore, c.Ignore)
	if c.Cluster != "" && !given("cluster") {
		if err := (*cli.AddressesFlag)(&o.Cluster).Set(c.Cluster); err != nil {
			return fmt.Errorf("%s: EGGS_CLUSTER: %w", f.config, err)
		}
	}
	if c.KeyFile != "" && !given("key-file") {
		o.KeyFile, err = cli.ResolvePath(c.KeyFile, filepath.Dir(f.config))
	}
	return err
}

func (f *notifyFlags) ignored() []string {
	return strings.Fields(strings.ReplaceAll(f.ignore, ",", " "))
}

// complete applies the settings file, and checks the result.
func (f *notifyFlags) complete(o *cli.Options, given func(flag string) bool) error {
	if f.config != "" {
		if err := f.applyConfig(o, given); err != nil {
			return fmt.Errorf("--notify-config: %w", err)
		}
	}
	switch {
	case strings.TrimSpace(f.command) == "":
		return errors.New("no command to notify with: give --notify, or set COMMAND in the file of --notify-config")
	case o.JSON() || given("exit-code"):
		return errors.New("--notify can't be combined with --exit-code or --output json")
	}
	for _, code := range f.ignored() {
		if !slices.Contains(health.WarningCodes, code) {
			return fmt.Errorf("can't ignore %q: the warnings are %s", code, strings.Join(health.WarningCodes, ", "))
		}
	}
	return nil
}

// run checks the cluster once, and runs the command if a message is due.
func (f *notifyFlags) run(ctx context.Context, o *cli.Options, given func(flag string) bool) error {
	if err := f.complete(o, given); err != nil {
		return cli.Usage(fmt.Errorf("status: %w", err))
	}
	o.Quiet = true // cron would mail each line
	check, err := f.check(ctx, o)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case cli.IsUsage(err):
		return err
	case err != nil: // also a revoked key, after which nothing would be monitored
		check = alert.Check{
			Problems: []*wire.Problem{{Code: "unreachable", What: "the cluster at " + o.Cluster + " can't be checked"}},
			Status:   cli.UserMessage(err) + "\n", Partial: true,
		}
	}
	check.Time = time.Now()
	return alert.Notify(check, f.state, func(message string) error { return alert.Run(ctx, f.command, message) })
}

func (f *notifyFlags) check(ctx context.Context, o *cli.Options) (alert.Check, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	c, err := o.OpenFailFast(ctx)
	if err != nil {
		return alert.Check{}, err
	}
	defer c.Close()
	st, err := problems.Status(ctx, c)
	if err != nil {
		return alert.Check{}, err
	}
	for _, n := range st.Nodes { // the paths of full homes would cost each check a listing of all homes
		if n.NearQuota != nil {
			n.NearQuota.Fullest = nil
		}
	}
	var text strings.Builder
	err = printStatus(&text, st, pathsIn(ctx, c, st))
	return alert.Check{Problems: f.problems(st), Status: text.String(), Partial: st.NoMajority()}, err
}

// problems returns the problems and warnings that call for a notification.
func (f *notifyFlags) problems(st *client.ClusterStatus) (all []*wire.Problem) {
	hosts, ignored := display.Hosts(st.Hosts()), f.ignored()
	for _, p := range slices.Concat(st.Problems, st.Warnings) {
		if !slices.Contains(ignored, p.Code) {
			all = append(all, &wire.Problem{
				Code: p.Code, Subject: p.Subject, What: hosts.Annotate(p.What), Unavailable: p.Unavailable,
			})
		}
	}
	return all
}
