package filecmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
)

// findTests are the conditions of find, as its flags say them. What meets all of them is printed.
type findTests struct {
	names, anyCase globs
	kinds          kindsFlag
	sizes          sizesFlag
	days           ageFlag
	minutes        ageFlag
	readDays       ageFlag
	owner          ownerFlag
	newer          string // a path; find sets after to its time
	after          eggs.Time
	empty          bool
	maxDepth       depthFlag
}

func (t *findTests) addFlags(f *pflag.FlagSet) {
	t.days = ageFlag{unit: 24 * time.Hour, from: math.MinInt64, less: math.MaxInt64}
	t.readDays = t.days
	t.minutes = ageFlag{unit: time.Minute, up: true, from: math.MinInt64, less: math.MaxInt64}
	f.Var(&t.names, "name", "names that match this pattern of *, ? and [a-z]")
	f.Var(&t.anyCase, "iname", "like --name, but case-insensitive")
	f.Var(&t.kinds, "type", "f for files, d for directories, l for symlinks, or several: f,l")
	f.Var(&t.sizes, "size", "files of this size")
	f.Var(&t.owner, "user", "entries that this user owns, by name or number")
	f.Var(&t.readDays, "atime", "entries last read this many days ago")
	f.Var(&t.days, "mtime", "entries modified this many days ago")
	f.Var(&t.minutes, "mmin", "entries modified this many minutes ago")
	f.Var((*cli.TargetFlag)(&t.newer), "newer", "entries modified more recently than this `PATH` in the file system")
	f.BoolVar(&t.empty, "empty", false, "empty files and directories")
	t.maxDepth = math.MaxUint32
	f.Var(&t.maxDepth, "maxdepth", "descend at most this many levels below PATH")
	f.Lookup("maxdepth").DefValue = ""
}

// explainReadTimes says how far the access times can be trusted, if a condition needs them.
func (t *findTests) explainReadTimes(ctx context.Context, o *cli.Options, c *client.Client) error {
	if !t.readDays.set {
		return nil
	}
	period := t.readDays.less
	if period == math.MaxInt64 {
		period = t.readDays.from
	}
	return o.ExplainReadTimes(ctx, c, time.Now().Add(-period))
}

// attrs reports whether attributes are needed.
func (t *findTests) attrs() bool {
	return len(t.sizes) > 0 || t.days.set || t.minutes.set || t.after != 0 || t.empty || t.readDays.set || t.owner.set
}

// match reports whether an entry meets all conditions but that a directory is empty.
func (t *findTests) match(name string, a *client.Attr, now time.Time) bool {
	if len(t.names) > 0 && !t.names.match(name) || !t.kinds.match(a.ID.Kind()) ||
		len(t.anyCase) > 0 && !t.anyCase.match(strings.ToLower(name)) {
		return false
	}
	if !t.attrs() {
		return true
	}
	if t.owner.set && a.UID != t.owner.uid || !t.readDays.match(now.Sub(a.Atime.Std())) {
		return false
	}
	age := now.Sub(a.Mtime.Std())
	newer := t.newer == "" || a.Mtime > t.after
	return t.sizes.match(a.Size) && t.days.match(age) && t.minutes.match(age) && newer &&
		(!t.empty || a.Size == 0 && a.ID.Kind() != eggs.KindSymlink)
}

// globs are patterns of names, of which one has to match.
type globs []string

func (g *globs) Type() string   { return "GLOB" }
func (g *globs) String() string { return strings.Join(*g, " ") }

func (g *globs) Set(text string) error {
	text = strings.ReplaceAll(text, "[!", "[^") // as package path has it
	if _, err := path.Match(text, ""); err != nil {
		return err
	}
	*g = append(*g, text)
	return nil
}

func (g globs) match(name string) bool {
	for _, p := range g {
		if ok, _ := path.Match(p, name); ok { // Set checked the pattern
			return true
		}
	}
	return false
}

// kindsFlag is what kinds of inodes to find; none means all.
type kindsFlag []eggs.InodeKind

func (k *kindsFlag) Type() string { return "TYPE" }

func (k *kindsFlag) String() string {
	var all []string
	for _, x := range *k {
		all = append(all, x.String())
	}
	return strings.Join(all, ",")
}

func (k *kindsFlag) Set(text string) error {
	known := map[string]eggs.InodeKind{"f": eggs.KindFile, "d": eggs.KindDirectory, "l": eggs.KindSymlink}
	for x := range strings.SplitSeq(text, ",") {
		kind, ok := known[x]
		if !ok {
			return fmt.Errorf("%q: must be f, d or l", x)
		}
		*k = append(*k, kind)
	}
	return nil
}

func (k kindsFlag) match(kind eggs.InodeKind) bool {
	return len(k) == 0 || slices.Contains(k, kind)
}

// ownerFlag is a user. A number need not have an account, which a user who has left no longer has.
type ownerFlag struct {
	set bool
	uid uint32
}

func (o *ownerFlag) Type() string   { return "USER" }
func (o *ownerFlag) String() string { return "" }

func (o *ownerFlag) Set(text string) error {
	if o.set {
		return errors.New("the flag may be given only once")
	}
	if uid, _, found := cli.LookupUser(text); found {
		text = uid
	}
	uid, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return errors.New("there is no such user on this machine: give the number")
	}
	*o = ownerFlag{true, uint32(uid)}
	return nil
}

// depthFlag is a number of levels of directories.
type depthFlag uint32

func (d *depthFlag) Type() string   { return "LEVELS" }
func (d *depthFlag) String() string { return strconv.Itoa(int(*d)) }

func (d *depthFlag) Set(text string) error {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return errors.New("must be 0 or more")
	}
	*d = depthFlag(n)
	return nil
}

// number is N, +N or -N.
type number struct {
	set  bool
	sign byte // '+', '-' or 0
	n    int64
}

func (x *number) parse(text string, limit int64) error {
	digits := strings.TrimLeft(text, "+-")
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n > limit || len(text)-len(digits) > 1 {
		return fmt.Errorf("must be a whole number up to %d, such as 5, +5 or -5", limit)
	}
	*x = number{set: true, n: n}
	if digits != text {
		x.sign = text[0]
	}
	return nil
}

// sizesFlag is the conditions of --size, of which all have to be met.
type sizesFlag []sizeTest

// sizeTest is a size in whole units.
type sizeTest struct {
	number
	unit int64
}

func (f *sizesFlag) Type() string   { return "SIZE" }
func (f *sizesFlag) String() string { return "" }

func (f sizesFlag) match(size int64) bool {
	return !slices.ContainsFunc(f, func(s sizeTest) bool { return !s.match(size) })
}

func (f *sizesFlag) Set(text string) error {
	units := map[byte]int64{'c': 1, 'w': 2, 'b': 512, 'k': 1 << 10, 'M': 1 << 20, 'G': 1 << 30, 'T': 1 << 40}
	digits := text
	s := sizeTest{unit: 512}
	if n := len(text); n > 0 && units[text[n-1]] != 0 {
		s.unit, digits = units[text[n-1]], text[:n-1]
	}
	if s.parse(digits, math.MaxInt64/s.unit) != nil {
		return errors.New("must be a whole number, with or without one of the units c, k, M, G and T, such as +100M")
	}
	*f = append(*f, s)
	return nil
}

func (s sizeTest) match(size int64) bool {
	units := size / s.unit
	if size%s.unit > 0 {
		units++
	}
	switch s.sign {
	case '+':
		return units > s.n
	case '-':
		return units < s.n
	}
	return units == s.n
}

// ageFlag is an age in whole units: at least from, and less than less. Each value narrows that range.
type ageFlag struct {
	number
	unit time.Duration
	up   bool // a part of a unit counts as one, as find(1) has it for minutes
	from time.Duration
	less time.Duration
	text string
}

func (g *ageFlag) Type() string   { return "N" }
func (g *ageFlag) String() string { return g.text }

func (g *ageFlag) Set(text string) error {
	if err := g.parse(text, math.MaxInt64/int64(g.unit)-1); err != nil {
		return err
	}
	g.text = text
	from, less := time.Duration(g.n)*g.unit, time.Duration(g.n+1)*g.unit
	if g.up {
		from, less = from-g.unit, from
	}
	switch g.sign {
	case '+':
		from, less = less, math.MaxInt64
	case '-':
		from, less = math.MinInt64, time.Duration(g.n)*g.unit
	}
	g.from, g.less = max(g.from, from), min(g.less, less)
	return nil
}

func (g *ageFlag) match(age time.Duration) bool { return !g.set || g.from <= age && age < g.less }
