package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// Limits of the configuration file.
const (
	// maxFileBytes is far more than a node with a thousand disks needs, and stops at /dev/zero.
	maxFileBytes = 1 << 20
	// maxKeys counts the keys of nested maps, once for each alias. It is several for each setting, and stops at a map
	// that contains itself.
	maxKeys = 256
)

// setting is the value that was given for one flag, as a flag, in the environment or in the file.
type setting struct {
	from  string   // for people: "--join", "EGGS_JOIN", "node.yaml:3"
	texts []string // several for a list
	exact bool     // each text is one value, and need not be split
	none  bool     // the value is an empty list, which means "none"
}

// empty reports whether there is a name without a value. Templates and scripts produce that when a variable of theirs
// is not set.
func (s *setting) empty() bool { return len(strings.TrimSpace(strings.Join(s.texts, ""))) == 0 }

// settings has the given settings by the name of the flag. A flag wins over the environment, and that over the file.
type settings struct {
	flags *pflag.FlagSet
	given map[string]*setting
	// blank has the lists that were given without a value. They set nothing, which is probably a mistake.
	blank map[string]*setting
	// odd has a message for each unknown variable that looks like a setting, and for each value that has no effect.
	// They prevent a first start. A later one logs them, so that a node which ran with them still starts.
	odd []string

	keys int // read from the file so far
}

// onlyFlags can't be set by the environment or the file: they say what to do now.
var onlyFlags = []string{
	"config", "restore", "restore-drill", "restore-ignore", "export", "check", "print-paths", "help", "version",
}

// readSettings reads the flags, the environment and the file.
func readSettings(f *pflag.FlagSet, environ []string) (*settings, error) {
	s := &settings{flags: f, given: map[string]*setting{}, blank: map[string]*setting{}}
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

// find returns the flag that a key means: Key_File and keyFile are key-file.
func (s *settings) find(key string) string {
	found := ""
	s.flags.VisitAll(func(f *pflag.Flag) {
		if plain(f.Name) == plain(key) && !slices.Contains(onlyFlags, f.Name) {
			found = f.Name
		}
	})
	return found
}

// plain returns a name in lower case and without separators, which people write differently.
func plain(name string) string {
	return strings.NewReplacer("-", "", "_", "", ".", "", " ", "").Replace(strings.ToLower(name))
}

// nearest returns the flag whose name is at most some letters away, or "".
func (s *settings) nearest(key string) string {
	best, least := "", 3
	s.flags.VisitAll(func(f *pflag.Flag) {
		limit := 2
		if len(f.Name) <= 4 {
			limit = 1
		}
		if d := distance(plain(key), plain(f.Name)); d <= limit && d < least && !f.Hidden &&
			!slices.Contains(onlyFlags, f.Name) {
			best, least = f.Name, d
		}
	})
	return best
}

// distance counts the letters to add, remove or change to make b of a.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		last := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := last
			if a[i] != b[j] {
				change++
			}
			last = row[j+1]
			row[j+1] = min(change, last+1, row[j]+1)
		}
	}
	return row[len(b)]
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
		switch f := s.flags.Lookup(name); {
		case f != nil && !slices.Contains(onlyFlags, name):
			s.set(name, &setting{from: key, texts: []string{unquote(text)}})
		case f == nil && s.find(name)+s.nearest(name) != "":
			near := s.find(name) + s.nearest(name)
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

// readFile reads a YAML file in UTF-8 or, with a byte-order mark, in UTF-16.
func (s *settings) readFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return err
	}
	if len(b) > maxFileBytes {
		return fmt.Errorf("larger than %d bytes", maxFileBytes)
	}
	var doc, more yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(b))
	if err := d.Decode(&doc); errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return err
	}
	if err := d.Decode(&more); err == nil && len(more.Content) > 0 && more.Content[0].Kind == yaml.MappingNode {
		return fmt.Errorf("line %d: a second document begins; all settings belong into the first", more.Content[0].Line)
	}
	top := doc.Content[0]
	if top.Kind == yaml.ScalarNode && top.Tag == "!!null" {
		return nil
	}
	if top.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected lines of the form \"listen: 10.0.0.1:3447\"", top.Line)
	}
	return s.readMap(top, "", func(n *yaml.Node) string { return fmt.Sprintf("%s:%d", path, n.Line) })
}

// readMap reads the settings of one map. "log: {level: debug}" is log-level.
func (s *settings) readMap(m *yaml.Node, above string, at func(*yaml.Node) string) error {
	for i := 0; i+1 < len(m.Content); i += 2 {
		key, v := m.Content[i], resolve(m.Content[i+1])
		if s.keys++; s.keys > maxKeys {
			return fmt.Errorf("line %d: more than %d keys; does an alias refer to a map that contains it?",
				key.Line, maxKeys)
		}
		words := above + key.Value
		name := s.find(words)
		if name == "" && v.Kind == yaml.MappingNode {
			if err := s.readMap(v, words+".", at); err != nil {
				return err
			}
			continue
		}
		if name == "" {
			return fmt.Errorf("line %d: unknown key %q%s", key.Line, words, s.hint(words))
		}
		if old := s.given[name]; old != nil {
			return fmt.Errorf("line %d: %s is there already, at %s", key.Line, name, old.from)
		}
		set := &setting{from: at(key)}
		var err error
		if set.texts, set.exact, err = textsOf(name, v); err != nil {
			return fmt.Errorf("line %d: %s: %w", v.Line, name, err)
		}
		set.none = v.Kind == yaml.SequenceNode && len(v.Content) == 0
		s.set(name, set)
	}
	return nil
}

func (s *settings) hint(key string) string {
	if slices.Contains(onlyFlags, strings.ToLower(key)) {
		return "; it can only be given as a flag"
	}
	if near := s.nearest(key); near != "" {
		return fmt.Sprintf("; did you mean %q?", near)
	}
	return "; the keys are the flags of 'eggsnode --help' without \"--\""
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// textsOf returns the texts of a value, which may be a list, as they are written.
func textsOf(name string, v *yaml.Node) (texts []string, list bool, err error) {
	if v.Kind == yaml.ScalarNode {
		if v.Tag == "!!null" {
			return nil, false, nil
		}
		return []string{v.Value}, false, nil
	}
	if v.Kind != yaml.SequenceNode || !slices.Contains(lists, name) {
		return nil, false, errors.New("expected a plain value")
	}
	for _, n := range v.Content {
		switch n = resolve(n); {
		case n.Kind == yaml.ScalarNode && n.Tag != "!!null":
			texts = append(texts, n.Value)
		case n.Kind == yaml.MappingNode && name == "disk":
			d, err := diskOf(n)
			if err != nil {
				return nil, true, err
			}
			texts = append(texts, d)
		default:
			return nil, true, fmt.Errorf("line %d: expected a list of plain values", n.Line)
		}
	}
	return texts, true, nil
}

// diskOf reads {path: /mnt/d1, class: hdd}.
func diskOf(m *yaml.Node) (string, error) {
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
