// Package configfile reads the settings files of eggsnode, eggss3 and eggs.
//
// A file is YAML in UTF-8 or, with a byte-order mark, in UTF-16. Case and separators in a key don't matter, and
// "log: {level: debug}" is log-level. All documents of a file count. An unknown or repeated key is an error.
//
// Values are returned as they are written: the program parses them as it parses its flags.
package configfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// maxKeys counts the keys of nested maps, once for each alias. It is several for each setting, and stops at a map that
// contains itself.
const maxKeys = 256

// Schema describes the file of one program.
type Schema struct {
	Keys      Keys
	Hidden    Keys   // further keys, which are never suggested
	Lists     Keys   // the keys whose value may be a list
	OnlyFlags Keys   // flags that are no keys
	Help      string // completes "the keys are"

	// Item, if not nil, converts an item of a list that is not a plain value, or returns ErrItem.
	Item func(name string, item *yaml.Node) (string, error)
}

// ErrItem refuses an item of a list.
var ErrItem = errors.New("expected a list of plain values")

// OfFlags returns the schema whose keys are a program's flags, except onlyFlags.
func OfFlags(program string, flags *pflag.FlagSet, onlyFlags []string) *Schema {
	s := &Schema{OnlyFlags: onlyFlags, Help: fmt.Sprintf(`the flags of '%s --help' without "--"`, program)}
	flags.VisitAll(func(f *pflag.Flag) {
		switch {
		case slices.Contains(onlyFlags, f.Name):
		case f.Hidden:
			s.Hidden = append(s.Hidden, f.Name)
		default:
			s.Keys = append(s.Keys, f.Name)
		}
	})
	return s
}

// Find is Keys.Find for all keys, including the hidden ones.
func (s *Schema) Find(key string) string { return slices.Concat(s.Keys, s.Hidden).Find(key) }

// Entry is one setting in a file.
type Entry struct {
	Name   string // as in the schema
	Line   int
	Values []string // empty for a key without a value, and for an empty list
	List   bool
}

// Read calls set for each entry of a file, in order. An error names the line, and leaves the path to the caller.
func (s *Schema) Read(path string, set func(Entry) error) error {
	pairs, err := load(path)
	if err != nil {
		return err
	}
	r := reader{schema: s, set: set, lines: map[string]int{}}
	return r.readMap(pairs, "")
}

type reader struct {
	schema *Schema
	set    func(Entry) error
	lines  map[string]int // where each setting was given a value
	keys   int            // read so far
}

// readMap reads alternating keys and values. prefix has the keys of the enclosing maps.
func (r *reader) readMap(pairs []*yaml.Node, prefix string) error {
	for pair := range slices.Chunk(pairs, 2) {
		key, value := pair[0], resolveAlias(pair[1])
		written := prefix + key.Value
		r.keys++
		var err error
		switch name := r.schema.Find(written); {
		case r.keys > maxKeys:
			err = fmt.Errorf("line %d: more than %d keys; does an alias refer to a map that contains it?",
				key.Line, maxKeys)
		case name != "":
			err = r.readEntry(name, key.Line, value)
		case value.Kind != yaml.MappingNode:
			err = fmt.Errorf("line %d: unknown key %q; %s", key.Line, written, r.schema.hint(written))
		case key.Tag == "!!merge":
			err = r.readMap(value.Content, prefix)
		default:
			err = r.readMap(value.Content, written+".")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) readEntry(name string, line int, value *yaml.Node) error {
	if first, ok := r.lines[name]; ok {
		return fmt.Errorf("line %d: %s is already set on line %d", line, name, first)
	}
	list := value.Kind == yaml.SequenceNode
	values, err := r.schema.valuesOf(name, value)
	if err == nil {
		err = r.set(Entry{Name: name, Line: line, Values: values, List: list})
	}
	if err != nil {
		return fmt.Errorf("line %d: %s: %w", line, name, err)
	}
	if list || strings.TrimSpace(strings.Join(values, "")) != "" {
		r.lines[name] = line
	}
	return nil
}

func (s *Schema) valuesOf(name string, value *yaml.Node) (values []string, err error) {
	switch {
	case value.Tag == "!!null":
		return nil, nil
	case value.Kind == yaml.ScalarNode:
		return []string{value.Value}, nil
	case value.Kind != yaml.SequenceNode || !slices.Contains(s.Lists, name):
		return nil, errors.New("expected a plain value")
	}
	for _, item := range value.Content {
		text, err := s.itemText(name, resolveAlias(item))
		if err != nil {
			return nil, err
		}
		values = append(values, text)
	}
	return values, nil
}

func (s *Schema) itemText(name string, item *yaml.Node) (string, error) {
	switch {
	case item.Kind == yaml.ScalarNode && item.Tag != "!!null":
		return item.Value, nil
	case s.Item != nil:
		return s.Item(name, item)
	}
	return "", ErrItem
}

func (s *Schema) hint(unknownKey string) string {
	if s.OnlyFlags.Find(unknownKey) != "" {
		return "it can only be given as a flag"
	}
	if near := s.Keys.Nearest(unknownKey); near != "" {
		return fmt.Sprintf("did you mean %q?", near)
	}
	return "the keys are " + s.Help
}
