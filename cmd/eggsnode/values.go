package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"eggsfs/internal/node"
	"eggsfs/internal/settings/units"
)

// value is a flag's value as it was typed. It is read with those of the other places,
// by the same rules.
type value struct {
	texts []string
	kind  string // what --help says of it; "strings" may be given several times
}

// String returns the last value.
func (v *value) String() string {
	if len(v.texts) == 0 {
		return ""
	}
	return v.texts[len(v.texts)-1]
}

// Set takes one value.
func (v *value) Set(s string) error {
	if v.kind != "strings" {
		v.texts = nil
	}
	v.texts = append(v.texts, s)
	return nil
}

// Type is what --help shows.
func (v *value) Type() string { return v.kind }

// reader reads the values of settings. err is the first error.
type reader struct {
	*settings
	err error
}

// text returns one value, "" when it was not given.
func (r *reader) text(name string) string {
	s := r.given[name]
	if s == nil {
		return ""
	}
	return s.texts[len(s.texts)-1]
}

// word returns a value in lower case and without blanks around it.
func (r *reader) word(name string) string { return strings.ToLower(strings.TrimSpace(r.text(name))) }

// refuse sets the error of a setting: its name, its value, where it was given, and what is expected.
func (r *reader) refuse(name, text, want string) {
	if r.err == nil {
		r.err = fmt.Errorf("%s: expected %s", r.describe(name, text), want)
	}
}

func (r *reader) describe(name, text string) string {
	if from := r.given[name].from; from == name { // a variable without a flag
		return name + "=" + text
	} else if from != "--"+name {
		return fmt.Sprintf("--%s %s (%s)", name, text, from)
	}
	return fmt.Sprintf("--%s %s", name, text)
}

// path returns a path. "~/" is the home directory, which no shell replaces in a file or behind "=",
// unless a directory of that name is there. Other paths are not accessed, since their file system may hang.
func (r *reader) path(name string) string { return home(r.text(name)) }

func home(path string) string {
	rest, ok := strings.CutPrefix(path, "~/")
	if !ok {
		return path
	}
	if _, err := os.Lstat(path); err == nil {
		return path
	}
	if h, err := os.UserHomeDir(); err == nil {
		return filepath.Join(h, rest)
	}
	return path
}

func (r *reader) integer(name string) int {
	text := strings.TrimSpace(r.text(name))
	if text == "" {
		return 0
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		r.refuse(name, text, "a whole number")
	}
	return n
}

// switches has the words for yes and no.
var switches = map[string]bool{
	"true": true, "yes": true, "on": true, "1": true, "y": true, "t": true, "enabled": true,
	"false": false, "no": false, "off": false, "0": false, "n": false, "f": false, "disabled": false,
}

func (r *reader) boolean(name string) bool {
	word := r.word(name)
	on, ok := switches[word]
	if !ok && word != "" {
		r.refuse(name, word, "true or false")
	}
	return on
}

// switched returns "on" or "off" for the words of switches, and other words as they are.
func (r *reader) switched(name string) string {
	word := r.word(name)
	on, ok := switches[word]
	switch {
	case !ok:
		return word
	case on:
		return "on"
	}
	return "off"
}

// quantity parses a size, a rate or a duration, which is 0 if it was not given. It accepts an ambiguous unit, which
// unitWarnings reports.
func quantity[T uint64 | time.Duration](r *reader, name string, parse func(string) (T, error)) T {
	text := strings.TrimSpace(r.text(name))
	if text == "" {
		return 0
	}
	n, err := parse(text)
	if err != nil && !errors.Is(err, units.ErrAmbiguous) && r.err == nil {
		r.err = fmt.Errorf("%s: %w", r.describe(name, text), err)
	}
	return n
}

// duration also accepts a bare number of a million or more, which can only be nanoseconds, as Go programs write them.
func (r *reader) duration(name string) time.Duration {
	if n, err := strconv.ParseInt(r.word(name), 10, 64); err == nil && n >= int64(time.Millisecond) {
		return time.Duration(n)
	}
	return quantity(r, name, units.ParseDuration)
}

// lists are the settings that may have several values.
var lists = []string{"join", "disk", "roles"}

// words splits a list as people write it: at commas, semicolons and blanks.
func (r *reader) words(name string) (all []string) {
	if s := r.given[name]; s != nil {
		for _, t := range s.texts {
			between := func(c rune) bool { return strings.ContainsRune(",; \t\r\n", c) }
			all = append(all, strings.FieldsFunc(t, between)...)
		}
	}
	return all
}

// nextPath is where another path begins in a text that holds several.
var nextPath = regexp.MustCompile(`[\s:;]+(/)`)

// disks returns the disks that were given.
func (r *reader) disks() (all []node.Disk, err error) {
	for _, text := range r.diskTexts() {
		d, err := node.ParseDisk(text)
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, nil
}

// diskTexts returns "PATH[,class=…]" for each disk. One text may hold several, with commas, colons or
// blanks between them; a part with "=" belongs to the path before it. That path may be in the previous text, since
// YAML reads [/mnt/d1,class=hdd] as two items.
func (r *reader) diskTexts() (all []string) {
	s := r.given["disk"]
	if s == nil {
		return nil
	}
	for _, text := range s.texts {
		if !s.exact {
			text = nextPath.ReplaceAllString(text, ",$1")
		}
		for i, part := range strings.Split(text, ",") {
			part = strings.TrimRight(part, "\r\n")
			trimmed := strings.TrimSpace(part)
			switch {
			case trimmed == "":
			case i == 0 && !strings.HasPrefix(strings.ToLower(trimmed), "class="):
				all = append(all, home(part))
			case strings.Contains(trimmed, "=") && len(all) > 0:
				all[len(all)-1] += "," + strings.ToLower(trimmed)
			case strings.HasPrefix(trimmed, "/"), strings.HasPrefix(trimmed, "./"), strings.HasPrefix(trimmed, "~/"):
				all = append(all, home(trimmed))
			default:
				r.refuse("disk", text, `PATH[,class=hdd|flash], and whole paths for several`)
			}
		}
	}
	return all
}

// address returns HOST:PORT, with the port that nodes have where it is left out, and "off" where a
// switch is turned off.
func (r *reader) address(name string) string {
	text := strings.TrimSpace(r.text(name))
	if on, ok := switches[strings.ToLower(text)]; ok && !on && name == "http" {
		return "off"
	}
	if _, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil && name == "listen" {
		return withPort(text)
	}
	return text
}

// withPort adds the port that nodes have by default to a host that has none.
func withPort(addr string) string {
	_, port, _ := net.SplitHostPort(node.DefaultListen)
	host := strings.Trim(addr, "[]")
	if _, err := netip.ParseAddr(host); err == nil || hostName.MatchString(addr) {
		return net.JoinHostPort(host, port)
	}
	return addr
}

// hostName is a name that is no number, which would be a port without its host.
var hostName = regexp.MustCompile(`^[a-zA-Z0-9.-]*[a-zA-Z.][a-zA-Z0-9.-]*$`)
