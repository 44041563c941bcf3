package main

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"eggsfs/fuse"
	"eggsfs/internal/settings/units"
)

// accepted are options that need no action.
var accepted = []string{
	// mount(8) and systemd act on these themselves.
	"", "defaults", "auto", "noauto", "user", "nouser", "users", "nousers", "owner", "group", "_netdev", "nofail",
	// On Linux these leave the default, relatime.
	"norelatime", "nostrictatime",
	// These describe every mount.
	"lazytime", "nolazytime", "silent", "loud", "nomand", "noiversion", "user_xattr",
	"default_permissions", "nonempty", "big_writes",
	// /proc/mounts shows these, so a remount may repeat them.
	"seclabel", "subtype=eggsfs", "max_read=1048576", "rootmode=40000",
}

// acceptedNames are options with any value that mount(8) keeps for itself.
var acceptedNames = []string{"comment", "uhelper", "helper"}

// unsupported are well-known options that cannot have their effect, with the reason.
var unsupported = map[string]string{
	"nouser_xattr": "user.* attributes cannot be turned off",
	"strictatime":  "reading updates an access time at most once a day",
	"iversion":     "files have no change counter",
	"mand":         "locks are advisory",
	"uid":          "files keep their own owners",
	"gid":          "files keep their own groups",
	"umask":        "files keep their own modes",
	"allow_root":   "use allow_other",
	"subtype":      "the type is always " + fuse.FSType,
	"max_read":     "it is always 1048576",
	"rootmode":     "the root is always a directory",
	"blksize":      "it applies to block devices only",
}

// option applies one word of -o: one of mount(8), one of FUSE, or any long flag.
func (s *settings) option(f *pflag.FlagSet, word string) error {
	name, value, valued := strings.Cut(word, "=")
	switch {
	case slices.Contains(accepted, word), slices.Contains(acceptedNames, name):
	case strings.HasPrefix(name, "x-"), strings.HasPrefix(name, "X-"):
	case unsupported[name] != "":
		return fmt.Errorf("-o %s: not supported: %s", word, unsupported[name])
	case word == "acl", word == "noacl":
		return f.Set("no-acl", strconv.FormatBool(word == "noacl"))
	case word == "diratime", word == "nodiratime":
		s.dirAtime = word == "diratime"
	case word == "remount":
		s.remount = true
	case word == "hard", word == "soft":
		s.recovery = word
	case name == "fsname" && value != "":
		s.fsName = value
	case name == "user_id", name == "group_id":
		s.owner = append(s.owner, word)
	case fuse.IsLabel(word):
		s.mount.Labels = append(s.mount.Labels, word)
	case s.mount.Word(word):
		s.words = append(s.words, word)
	default:
		return s.flagOption(f, name, value, valued)
	}
	return nil
}

// contraryOptions says which option has won where allow_suid or allow_dev is given with its opposite. The last one
// wins, but the user can't tell which that is: mount(8) moves the options that it knows to the front.
func (s *settings) contraryOptions(f *pflag.FlagSet) (all []string) {
	for _, o := range []struct {
		name    string
		allowed bool
	}{{"suid", s.mount.Suid}, {"dev", s.mount.Dev}} {
		if !f.Changed("allow-"+o.name) || !slices.Contains(s.words, "no"+o.name) {
			continue
		}
		winner, loser := "no"+o.name, "allow_"+o.name
		if o.allowed {
			winner, loser = loser, winner
		}
		all = append(all, fmt.Sprintf("contrary options: %s is in effect, and %s is ignored", winner, loser))
	}
	return all
}

// checkEffects refuses flags and options that would have no effect on a new mount.
func (s *settings) checkEffects(f *pflag.FlagSet) error {
	m := &s.mount
	for _, c := range []struct {
		flag  string
		value int64
	}{ // to fuse.Config, 0 means the default
		{"read-ahead", int64(m.ReadAhead)},
		{"max-background", int64(m.MaxBackground)},
		{"file-memory", m.FileMemory},
		{"memory", m.Limits.BufferBytes},
		{"spill-max", m.SpillMax},
		{"cache-size", m.CacheSize},
	} {
		if c.value == 0 {
			return fmt.Errorf("--%s: must be more than 0", c.flag)
		}
	}
	self := []string{fmt.Sprint("user_id=", os.Geteuid()), fmt.Sprint("group_id=", os.Getegid())}
	for _, word := range s.owner {
		if !slices.Contains(self, word) {
			return fmt.Errorf("-o %s: not supported: a mount belongs to the user who starts eggsfuse", word)
		}
	}
	if f.Changed("spill-dir") && !m.ReadOnly {
		if err := unix.Access(m.SpillDir+"/.", unix.W_OK); err != nil {
			return fmt.Errorf("--spill-dir %s: %w", m.SpillDir, err)
		}
	}
	switch {
	case f.Changed("cache-size") && m.CacheDir == "":
		return errors.New("--cache-size: without --cache-dir there is no cache")
	case f.Changed("allow-other") && !m.AllowOther && os.Geteuid() == 0:
		return errors.New("--allow-other=false: a mount of root always lets other users in")
	}
	return checkSync(m, s.writeBehind)
}

// checkSync refuses the options that write-behind contradicts.
func checkSync(c *fuse.Config, writeBehind bool) error {
	switch {
	case writeBehind && c.Sync:
		return errors.New("-o sync: not supported with --write-behind")
	case writeBehind && c.DirSync:
		return errors.New("-o dirsync: not supported with --write-behind")
	}
	return nil
}

// splitOptions takes a list of options apart at its commas, but for those within quotes.
func splitOptions(list string) []string {
	quoted := false
	words := strings.FieldsFunc(list, func(c rune) bool {
		if c == '"' {
			quoted = !quoted
		}
		return c == ',' && !quoted
	})
	for i, w := range words {
		words[i] = strings.TrimSpace(w)
	}
	return words
}

// flagOption sets the flag that an option names. FUSE's own names for time-outs are in seconds.
func (s *settings) flagOption(f *pflag.FlagSet, name, value string, valued bool) error {
	flag := strings.ReplaceAll(name, "_", "-")
	alias := flag == "entry-timeout" || flag == "attr-timeout"
	if alias {
		flag = "file-timeout"
	}
	if f.Lookup(flag) == nil || flag == "options" || flag == "help" || flag == "version" {
		return fmt.Errorf("-o %s: not an option of mount(8), nor a flag", name)
	}
	if strings.HasSuffix(flag, "timeout") {
		value = units.WithSeconds(value)
	}
	if !valued {
		if f.Lookup(flag).Value.Type() != "bool" {
			return fmt.Errorf("-o %s: needs a value", name)
		}
		value = "true"
	}
	wasSet, before := f.Changed(flag), f.Lookup(flag).Value.String()
	if err := f.Set(flag, value); err != nil {
		return fmt.Errorf("-o %s: %w", name, err)
	}
	if alias && wasSet && f.Lookup(flag).Value.String() != before {
		return fmt.Errorf("-o %s: names and attributes of files have one time-out, which is already %s", name, before)
	}
	return nil
}

// called says how the program was started: by mount(8), whose words it makes flags, or by a person. fake: check
// nothing, mount nothing.
func called(args []string) (rest []string, helper, fake bool) {
	name, rest := path.Base(args[0]), args[1:]
	if strings.HasPrefix(name, "mount.") {
		rest, fake = fromMount(rest)
		return rest, true, fake
	}
	rest, helper = fromFuse(rest)
	return rest, helper || name == "eggsfs", false
}

// fromFuse recognises the words SOURCE MOUNTPOINT -o LIST of mount.fuse3, and takes away the "dev" and "suid" that it
// adds to each list without "nodev" and "nosuid": nobody asked for them.
func fromFuse(args []string) (rest []string, ok bool) {
	if len(args) != 4 || args[2] != "-o" {
		return args, false
	}
	words := splitOptions(args[3])
	n := len(words)
	for _, added := range []string{"suid", "dev"} {
		if slices.Contains(words, "no"+added) {
			continue
		}
		if n == 0 || words[n-1] != added {
			return args, false
		}
		n--
	}
	if n == len(words) {
		return args, false
	}
	return []string{args[0], args[1], "-o", strings.Join(words[:n], ",")}, true
}

// fromMount turns the words that mount(8) calls its helpers with into flags.
func fromMount(args []string) (out []string, fake bool) {
	for i := 0; i < len(args); i++ {
		a := args[i]
		if len(a) < 2 || a[0] != '-' || a[1] == '-' {
			out = append(out, a)
			continue
		}
		for j, c := range a[1:] {
			switch c {
			case 'f':
				fake = true
			case 'r':
				out = append(out, "-o", "ro")
			case 'w':
				out = append(out, "-o", "rw")
			case 's', 'n', 'v': // sloppy, no mtab, verbose
			case 'o', 't':
				value := a[j+2:]
				if value == "" && i+1 < len(args) {
					i++
					value = args[i]
				}
				if c == 'o' {
					out = append(out, "-o", value)
				}
				goto next
			default: // such as -N, for another mount namespace: the flags refuse it
				out = append(out, "-"+string(c))
			}
		}
	next:
	}
	return out, fake
}
