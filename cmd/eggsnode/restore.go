package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/internal/display"
	"eggsfs/internal/node"
)

// addRestoreFlags adds the flags with which eggsnode works on a data directory and ends.
func addRestoreFlags(f *pflag.FlagSet) {
	f.String("restore", "",
		"restore this backup into DATA as the first node of a cluster, and exit; see 'eggs restore'")
	f.Bool("restore-drill", false, "with --restore: create an isolated copy without disks, to test the backup")
	f.StringSlice("restore-ignore", nil, "with --restore: addresses in the backup where an unrelated server runs now")
	f.String("export", "", "write a backup of this stopped node's metadata to this file, and exit; see 'eggs backup'")
}

// checkRestore fails for flags of addRestoreFlags that would have no effect.
func (s *settings) checkRestore() error {
	file, _ := s.flags.GetString("restore")
	export, _ := s.flags.GetString("export")
	check, _ := s.flags.GetBool("check")
	switch {
	case file == "" && s.flags.Changed("restore"):
		return errors.New("--restore needs a backup file")
	case file != "" && check:
		return errors.New("--check is not supported with --restore; 'eggs restore --check' verifies a backup")
	case file == "" && (s.flags.Changed("restore-drill") || s.flags.Changed("restore-ignore")):
		return errors.New("--restore-drill and --restore-ignore need --restore")
	case s.flags.Changed("export") && (export == "" || export == "-"):
		return errors.New("--export needs the name of a file")
	case export != "" && (check || file != ""):
		return errors.New("--export is not supported with --check or --restore")
	}
	return nil
}

// action returns what the flags ask for: a restore, an export, or to run the node.
func action(f *pflag.FlagSet) func(node.Config) error {
	if file, _ := f.GetString("restore"); file != "" {
		var o node.RestoreOptions
		o.Drill, _ = f.GetBool("restore-drill")
		o.Ignore, _ = f.GetStringSlice("restore-ignore")
		return func(cfg node.Config) error {
			if !f.Changed("join") { // all nodes may have the same seeds in their files
				cfg.Join = nil
			}
			return restore(cfg, file, o)
		}
	}
	if file, _ := f.GetString("export"); file != "" {
		return func(cfg node.Config) error { return export(cfg, file) }
	}
	return run
}

// restore makes the data directory from a backup and prints what it restored.
func restore(cfg node.Config, file string, o node.RestoreOptions) error {
	r, err := node.Restore(cfg, file, o)
	if err != nil {
		return err
	}
	fmt.Printf("restored: cluster %s as of %s, %d records of %d groups\n", r.Cluster,
		r.Taken.Local().Format(time.DateTime), r.Pairs, r.Groups)
	for _, note := range r.Notes {
		fmt.Fprintln(display.Stderr, "note:", note)
	}
	for _, f := range r.Faults {
		fmt.Fprintln(display.Stderr, "eggsnode: the backup violates an invariant:", f)
	}
	return nil
}

// export writes a backup of the data directory. It fails if the backup is inconsistent, but keeps the file.
func export(cfg node.Config, file string) error {
	cfg.Fatal = fatal
	r, err := node.Export(cfg, file)
	if err != nil {
		return err
	}
	fmt.Printf("exported: cluster %s as of %s, %d records of %d groups\n", r.Cluster,
		r.Taken.Local().Format(time.DateTime), r.Pairs, r.Groups)
	fmt.Fprintln(display.Stderr, "note: changes that this node had not received are missing, even acknowledged ones")
	for _, s := range r.Dropped {
		fmt.Fprintln(display.Stderr, "note: the backup does not have", s)
	}
	for _, f := range r.Faults {
		fmt.Fprintln(display.Stderr, "inconsistent:", f)
	}
	if len(r.Faults) > 0 {
		return fmt.Errorf("%s was written and can be restored, but has %d inconsistencies: see one-survivor.md in "+
			"the runbook", file, len(r.Faults))
	}
	return nil
}

// fatal is node.Config.Fatal.
func fatal(err error) {
	fmt.Fprintln(display.Stderr, "eggsnode: cannot go on safely:", display.ErrorText(err))
	os.Exit(exitFailure)
}
