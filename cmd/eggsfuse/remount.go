package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"eggsfs/fuse"
)

// notFixed are the flags that a remount can change, or that only concern the command itself. All others are fixed for
// the life of the daemon.
var notFixed = []string{"read-only", "allow-suid", "allow-dev", "options", "foreground", "wait", "help", "version"}

// fixedFlags returns the values of the fixed flags that visit yields.
func fixedFlags(visit func(func(*pflag.Flag))) map[string]string {
	values := map[string]string{}
	visit(func(f *pflag.Flag) {
		if !slices.Contains(notFixed, f.Name) {
			values[f.Name] = f.Value.String()
		}
	})
	return values
}

// remountWith changes what an existing mount allows. mount(8) repeats the options of fstab(5) or /proc/mounts, so an
// option that cannot change is refused only if its value differs from the mount's.
func (s *settings) remountWith(f *pflag.FlagSet) error {
	r, err := fuse.FindMount(s.mount.Mountpoint)
	if err != nil {
		return err
	}
	c := &r.Config
	wasNoAtime := c.NoAtime
	for _, word := range s.words {
		c.Word(word)
	}
	if c.NoAtime != wasNoAtime {
		if err := checkAtimeChange(r); err != nil {
			return err
		}
	}
	if f.Changed("read-only") {
		c.ReadOnly = s.mount.ReadOnly
	}
	if f.Changed("allow-suid") {
		c.Suid = s.mount.Suid
	}
	if f.Changed("allow-dev") {
		c.Dev = s.mount.Dev
	}
	if err := s.checkKernelOptions(r); err != nil {
		return err
	}
	if err := checkDaemonSettings(r, fixedFlags(f.Visit)); err != nil {
		return err
	}
	return r.Remount()
}

// checkKernelOptions refuses options that the kernel fixed at mount time, unless the mount has them.
func (s *settings) checkKernelOptions(r *fuse.Running) error {
	words := slices.Concat(s.owner, s.mount.Labels)
	if s.mount.AllowOther {
		words = append(words, "allow_other")
	}
	if s.fsName != "" {
		words = append(words, "fsname="+s.fsName)
	}
	unquote := strings.NewReplacer(`"`, "").Replace // the kernel quotes a label only if it has a comma
	have := unquote("," + strings.Join(r.Options, ",") + ",fsname=" + r.Config.FsName + ",")
	for _, word := range words {
		if !strings.Contains(have, ","+unquote(word)+",") {
			return fmt.Errorf("-o %s: a remount cannot change it; unmount and mount again", word)
		}
	}
	return nil
}

// checkDaemonSettings refuses flags that differ from the daemon's, and options that its flags rule out.
func checkDaemonSettings(r *fuse.Running, given map[string]string) error {
	if given["allow-other"] == "true" { // checkKernelOptions has checked it
		delete(given, "allow-other")
	}
	names := slices.Sorted(maps.Keys(given))
	if len(names) == 0 && r.Config.ReadOnly {
		return nil // so a mount can be made read-only even if its daemon does not answer
	}
	running, err := r.ReadSettings()
	if err != nil {
		return err
	}
	for _, name := range names {
		if given[name] != running[name] {
			return fmt.Errorf("--%s: a remount cannot change it from %q to %q; unmount and mount again",
				name, running[name], given[name])
		}
	}
	if running["snapshot"] != "" && !r.Config.ReadOnly {
		return errors.New("-o rw: a mount of a snapshot is read-only")
	}
	return checkSync(&r.Config, running["write-behind"] == "true")
}
