package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/settings/unitflag"
)

// options are the flags of every command.
type options struct {
	cluster string
	keyFile string
	output  string
	quiet   bool
	timeout time.Duration
	yes     bool // see withYesFlag

	settings string         // path of the settings file
	command  *cobra.Command // the one below the root that is running
	mounted  mountHints

	throughMounts map[*cobra.Command]runFunc // see throughMount

	streamMemory int64 // see client.Config
}

func (o *options) addFlags(f *pflag.FlagSet) {
	cluster := (*addressesFlag)(&o.cluster)
	if cluster.Set(variable("EGGS_CLUSTER")) != nil {
		_ = cluster.Set("127.0.0.1")
	}
	f.Var(cluster, "cluster", "addresses of one or more nodes, ADDR[,ADDR…] (EGGS_CLUSTER)")
	f.StringVar(&o.keyFile, "key-file", "", "key file (EGGS_KEY_FILE, then "+
		"$XDG_CONFIG_HOME/eggsfs/cluster.key, then /etc/eggsfs/cluster.key)")
	f.Var((*targetFlag)(&o.settings), "settings", "file with defaults for these flags (EGGS_SETTINGS, then "+
		"$XDG_CONFIG_HOME/eggsfs/eggs.yaml, then /etc/eggsfs/eggs.yaml)")
	o.output = "table"
	f.VarP((*outputFlag)(&o.output), "output", "o", "table or json")
	addJSONFlag(f, &o.output)
	f.BoolVarP(&o.quiet, "quiet", "q", false, "suppress progress and informational output")
	unitflag.Duration(f, &o.timeout, "timeout", 30*time.Second,
		"timeout of each request, including retries during a failover")
}

// outputFlag is the flag --output.
type outputFlag string

func (f *outputFlag) Type() string   { return "string" }
func (f *outputFlag) String() string { return string(*f) }

func (f *outputFlag) Set(text string) error {
	if text != "table" && text != "json" {
		return errors.New("must be table or json")
	}
	*f = outputFlag(text)
	return nil
}

func (o *options) json() bool { return o.output == "json" }

// firstAnswer is how long a user waits in silence for the first answer. Tests raise it.
var firstAnswer = 5 * time.Second

// openFailFast is open for commands that report on the cluster. It fails soon if a node is missing, but
// waits for nodes that are slow to answer.
func (o *options) openFailFast(ctx context.Context) (*client.Client, error) {
	first, cancel := context.WithTimeout(ctx, firstAnswer)
	defer cancel()
	c, err := o.open(first)
	if err == nil || first.Err() == nil || isNodeMissing(err) {
		return c, err
	}
	if c, err = o.open(ctx); errors.Is(err, eggs.Timeout) || errors.Is(err, eggs.Unavailable) {
		err = o.explainSilence(ctx, err)
	}
	return c, err
}

// open connects to the cluster. If no node answers, it says so and waits, since all may be restarting.
func (o *options) open(ctx context.Context) (*client.Client, error) {
	if o.timeout < 0 {
		return nil, usageError{fmt.Errorf("--timeout %s: must not be negative", o.timeout)}
	}
	if missing := o.missingKey(); missing != nil {
		return nil, needsKey("this command is for administrators: it needs a key", missing)
	}
	if _, bounded := ctx.Deadline(); !bounded {
		notice := time.AfterFunc(firstAnswer, func() {
			o.say("no node is ready at %s yet: waiting up to %s", o.cluster, o.timeout)
		})
		defer notice.Stop()
	}
	c, err := client.Open(ctx, client.Config{
		Addrs: strings.Split(o.cluster, ","), KeyFile: o.keyFile, Timeout: o.timeout, StreamMemory: o.streamMemory,
	})
	if k := eggs.KindOf(err); k == eggs.Unavailable || k == eggs.Timeout {
		err = noAnswer(o.cluster, err)
	}
	if err != nil {
		return nil, err
	}
	if err := o.checkKeyScope(c); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// clientCommand is what a command does with its arguments and a connection to the cluster.
type clientCommand func(ctx context.Context, c *client.Client, a []string) error

// withClient is the RunE of a command that works on a cluster: it connects, runs the command and disconnects.
func withClient(o *options, run clientCommand) func(*cobra.Command, []string) error {
	return run.connectedBy(o.open)
}

// connectedBy is withClient that connects by open.
func (run clientCommand) connectedBy(
	open func(context.Context) (*client.Client, error),
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, a []string) error {
		c, err := open(cmd.Context())
		if err != nil {
			return err
		}
		defer closeClient(c)
		return run(cmd.Context(), c, a)
	}
}

// say prints a message for people on standard error, unless --quiet or JSON is asked for.
func (o *options) say(format string, a ...any) {
	if !o.quiet && !o.json() {
		fmt.Fprintf(display.Stderr, format+"\n", a...)
	}
}

// printJSON prints a value on standard output.
func printJSON(v any) error {
	e := json.NewEncoder(display.NewJSONWriter(stdout))
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// printJSONList is printJSON for a list that need not fit in memory.
func printJSONList[T any](items iter.Seq[T]) error {
	w, separator, end := display.NewJSONWriter(stdout), "[", "[]"
	for item := range items {
		text, err := json.MarshalIndent(item, "  ", "  ")
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s\n  %s", separator, text) // stdout remembers an error
		separator, end = ",", "\n]"
	}
	_, err := fmt.Fprintln(w, end)
	return err
}
