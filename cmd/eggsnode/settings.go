package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"eggsfs/internal/settings/configfile"
)

// setting is the value that was given for one flag, as a flag, in the environment or in the file.
type setting struct {
	from   string   // for people: "--join", "EGGS_JOIN", "node.yaml:3"
	texts  []string // several for a list
	exact  bool     // each text is one value, and need not be split
	none   bool     // the value is an empty list, which means "none"
	inFile bool
}

// empty reports whether there is a name without a value. Templates and scripts produce that when a variable of theirs
// is not set.
func (s *setting) empty() bool { return len(strings.TrimSpace(strings.Join(s.texts, ""))) == 0 }

// settings has the given settings by the name of the flag. A flag wins over the environment, and that over the file.
type settings struct {
	flags   *pflag.FlagSet
	schema  *configfile.Schema
	given   map[string]*setting
	hasFile bool
	// blank has the lists that were given without a value. They set nothing, which is probably a mistake.
	blank map[string]*setting
	// odd has a message for each unknown variable that looks like a setting, and for each value that has no effect.
	// They prevent a first start. A later one logs them, so that a node which ran with them still starts.
	odd []string

	// These concern the process, and are not in node.Config. The method config sets them.
	standby      bool
	memoryTarget uint64 // bytes; 0: none
}

// onlyFlags can't be set by the environment or the file: they say what to do now.
var onlyFlags = []string{
	"config", "restore", "restore-drill", "restore-ignore", "export", "set-aside", "check", "print-paths", "help",
	"version",
}

// readSettings reads the flags, the environment and the file.
func readSettings(f *pflag.FlagSet, environ []string) (*settings, error) {
	s := &settings{flags: f, given: map[string]*setting{}, blank: map[string]*setting{}}
	s.schema = configfile.OfFlags("eggsnode", f, onlyFlags)
	s.schema.Lists = lists
	s.schema.Item = diskOf
	path, _ := f.GetString("config")
	for _, v := range environ {
		if value, ok := strings.CutPrefix(v, "EGGS_CONFIG="); ok && path == "" {
			path = unquote(value)
		}
	}
	if path != "" {
		if err := s.readFile(path); err != nil {
			return nil, fmt.Errorf("--config %s: %w", path, err)
		}
	}
	s.readEnvironment(environ)
	f.Visit(func(flag *pflag.Flag) {
		if slices.Contains(onlyFlags, flag.Name) {
			return
		}
		s.set(flag.Name, &setting{from: "--" + flag.Name, texts: flag.Value.(*value).texts, exact: true})
	})
	return s, nil
}

func (s *settings) set(name string, v *setting) {
	if !v.empty() || v.none {
		s.given[name] = v
		delete(s.blank, name)
		return
	}
	if s.given[name] == nil {
		s.blank[name] = v
	}
}

// readEnvironment reads the EGGS_ variables. It ignores unknown ones: other programs have some, and so have containers
// next to a service of that name.
func (s *settings) readEnvironment(environ []string) {
	for _, v := range environ {
		key, text, _ := strings.Cut(v, "=")
		name, ok := strings.CutPrefix(key, "EGGS_")
		if !ok || name == "" {
			continue
		}
		name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
		near := cmp.Or(s.schema.Find(name), s.schema.Keys.Nearest(name))
		switch f := s.flags.Lookup(name); {
		case f != nil && !slices.Contains(onlyFlags, name):
			s.set(name, &setting{from: key, texts: []string{unquote(text)}})
		case f == nil && near != "":
			s.odd = append(s.odd, fmt.Sprintf("%s is no setting; did you mean EGGS_%s?", key,
				strings.ToUpper(strings.ReplaceAll(near, "-", "_"))))
		}
	}
}

// unquote removes what files of variables leave around a value: Docker keeps quotation marks, and editors on Windows
// end lines with a carriage return.
func unquote(v string) string {
	v = strings.TrimSpace(v)
	if len(v) >= 2 && (v[0] == '"' || v[0] == '\'') && v[len(v)-1] == v[0] {
		return v[1 : len(v)-1]
	}
	return v
}

func (s *settings) readFile(path string) error {
	s.hasFile = true
	return s.schema.Read(path, func(e configfile.Entry) error {
		s.set(e.Name, &setting{
			from: fmt.Sprintf("%s:%d", path, e.Line), texts: e.Values,
			exact: e.List, none: e.List && len(e.Values) == 0, inFile: true,
		})
		return nil
	})
}

// diskOf reads {path: /mnt/d1, class: hdd} in the list of disks.
func diskOf(list string, m *yaml.Node) (string, error) {
	if list != "disk" || m.Kind != yaml.MappingNode {
		return "", configfile.ErrItem
	}
	var d struct {
		Path  string
		Class string
	}
	for i := 0; i < len(m.Content); i += 2 {
		if k := m.Content[i].Value; k != "path" && k != "class" {
			return "", fmt.Errorf("line %d: unknown key %q; a disk has path and class", m.Content[i].Line, k)
		}
	}
	if err := m.Decode(&d); err != nil || d.Path == "" {
		return "", errors.Join(fmt.Errorf("line %d: expected path and, if you like, class", m.Line), err)
	}
	if d.Class != "" {
		d.Path += ",class=" + d.Class
	}
	return d.Path, nil
}
