package cli

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"eggsfs/internal/settings/units"
)

// addJSONFlag adds --json, which sets --output.
func addJSONFlag(f *pflag.FlagSet, output *string) {
	f.BoolFunc("json", "the same as -o json", func(value string) error {
		on, err := strconv.ParseBool(value)
		if on {
			*output = "json"
		}
		return err
	})
}

// AddDryRunFlag adds --dry-run, with the short form -n unless the command has that already.
func AddDryRunFlag(f *pflag.FlagSet, dryRun *bool, usage string) {
	short := "n"
	if f.ShorthandLookup(short) != nil {
		short = ""
	}
	f.BoolVarP(dryRun, "dry-run", short, false, usage)
}

// Args is a check of cobra's for positional arguments, with the exit code for usage.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, a []string) error {
		if err := check(cmd, a); err != nil {
			return UsageError{fmt.Errorf("%s: %w", cmd.Name(), err)}
		}
		return nil
	}
}

// AddRateFlag adds --rate, which sets limit to bytes per second, or to -1 for no limit.
func AddRateFlag(cmd *cobra.Command, limit *int64, what string) {
	rate := cmd.Flags().String("rate", "", what+" limit in bytes per second, such as 200MiB; default: no limit")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *rate == "" {
			*limit = -1
			return nil
		}
		n, err := units.ParseRate(*rate)
		if err != nil {
			return UsageError{fmt.Errorf("--rate: %w", err)}
		}
		if n == 0 || n > 1<<50 {
			return UsageError{fmt.Errorf("--rate %s: must be from 1 B/s to 1 PiB/s", *rate)}
		}
		*limit = int64(n)
		return nil
	}
}

// ExpiryFlag is the flag --expire.
type ExpiryFlag time.Duration

func (f *ExpiryFlag) Type() string { return "AGE" }

func (f *ExpiryFlag) String() string {
	if *f == 0 {
		return ""
	}
	return time.Duration(*f).String()
}

func (f *ExpiryFlag) Set(text string) error {
	d, err := units.ParseDuration(text)
	if err != nil {
		return err
	}
	if d == 0 {
		return errors.New("must be a positive duration, such as 12h or 7d")
	}
	*f = ExpiryFlag(d)
	return nil
}

// GivenAlone reports whether a flag is given, without arguments or other flags of the command.
func GivenAlone(cmd *cobra.Command, name string) bool {
	alone := cmd.Flags().NArg() == 0
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { alone = alone && f.Changed == (f.Name == name) })
	return alone
}

// HumanFlag is the flag -h of ls(1), du(1) and df(1).
const HumanFlag = "human-readable"

// AddHumanFlag makes -h mean HumanFlag instead of --help.
func AddHumanFlag(cmd *cobra.Command, human *bool, usage string) {
	cmd.Flags().BoolVarP(human, HumanFlag, "h", false, usage)
	cmd.Flags().Bool("help", false, "help for "+cmd.Name())
}

// CheckHumanFlag asks for the help if -h is given alone, as it does for other commands. JSON has exact sizes only.
func (o *Options) CheckHumanFlag(cmd *cobra.Command) error {
	if GivenAlone(cmd, HumanFlag) {
		return pflag.ErrHelp
	}
	if o.JSON() {
		return RefuseFlags(cmd, "with -o json", HumanFlag)
	}
	return nil
}

// RefuseFlags fails if one of the named flags is given. It is for flags that would have no effect; when says when.
func RefuseFlags(cmd *cobra.Command, when string, names ...string) error {
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			return UsageError{fmt.Errorf("%s: --%s is not supported %s", cmd.Name(), name, when)}
		}
	}
	return nil
}

// TargetFlag is a string that selects what a command works on. It refuses "", which a script passes when its variable
// is not set, and with which the command would work on something else. It also refuses a second value, which would
// replace the first.
type TargetFlag string

func (f *TargetFlag) Type() string   { return "string" }
func (f *TargetFlag) String() string { return string(*f) }

func (f *TargetFlag) Set(text string) error {
	if text == "" {
		return errors.New("must not be empty")
	}
	if *f != "" {
		return errors.New("the flag may be given only once")
	}
	*f = TargetFlag(text)
	return nil
}
