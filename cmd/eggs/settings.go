package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

const settingsHelp = `A settings file sets defaults for cluster, key-file and timeout, in YAML ("cluster: db1, db2").
It is --settings, $EGGS_SETTINGS, or the first that exists of $XDG_CONFIG_HOME/eggsfs/eggs.yaml
and /etc/eggsfs/eggs.yaml. A flag overrides a variable, and a variable overrides the file.`

// maxSettingsBytes bounds the settings file. It is far more than three keys need, and stops at /dev/zero.
const maxSettingsBytes = 1 << 20

// settings are the values of a settings file. Those that the file does not set are zero.
type settings struct {
	cluster addressesFlag
	keyFile string
	timeout time.Duration
}

// variable returns an environment variable without the quotes and carriage returns that environment files leave.
func variable(name string) string { return strings.Trim(os.Getenv(name), "\"' \r") }

// applySettings reads the settings file, and sets the options that no flag or variable has set.
func (o *options) applySettings(given func(flag string) bool) error {
	path := o.findSettings()
	if path == "" {
		return nil
	}
	s, err := readSettings(path)
	if err != nil {
		return usageError{fmt.Errorf("settings file %s: %w", quoted(path), err)}
	}
	if s.cluster != "" && !given("cluster") && variable("EGGS_CLUSTER") == "" {
		o.cluster = string(s.cluster)
	}
	if o.keyFile == "" && variable("EGGS_KEY_FILE") == "" {
		o.keyFile = s.keyFile
	}
	if s.timeout != 0 && !given("timeout") {
		o.timeout = s.timeout
	}
	return nil
}

// findSettings returns the path of the settings file, or "" if there is none. It skips directories that the user may
// not search, such as the caller's home directory under sudo -u.
func (o *options) findSettings() string {
	if path := cmp.Or(o.settings, variable("EGGS_SETTINGS")); path != "" {
		return path
	}
	dirs := []string{"/etc"}
	if dir, err := os.UserConfigDir(); err == nil {
		dirs = []string{dir, "/etc"}
	}
	for _, dir := range dirs {
		path := filepath.Join(dir, "eggsfs", "eggs.yaml")
		if _, err := os.Lstat(path); err == nil {
			return path
		}
	}
	return ""
}

// readSettings reads a YAML file in UTF-8 or, with a byte-order mark, in UTF-16.
func readSettings(path string) (s settings, err error) {
	f, err := os.Open(path)
	if err != nil {
		return s, errors.Unwrap(err) // the caller names the path
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxSettingsBytes+1))
	if err != nil {
		return s, errors.Unwrap(err)
	}
	if len(text) > maxSettingsBytes {
		return s, fmt.Errorf("larger than %d bytes", maxSettingsBytes)
	}
	entries, err := parseMapping(text)
	if err != nil {
		return s, withLine(text, err)
	}
	lines := map[string]int{}
	for entry := range slices.Chunk(entries, 2) {
		key, value := entry[0], entry[1]
		name := strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(key.Value))
		if line, ok := lines[name]; ok {
			return s, fmt.Errorf("line %d: %s is already set on line %d", key.Line, key.Value, line)
		}
		lines[name] = key.Line
		if err := s.set(name, value, filepath.Dir(path)); err != nil {
			return s, fmt.Errorf("line %d: %s: %w", key.Line, quoted(key.Value), err)
		}
	}
	return s, nil
}

// parseMapping returns the keys and values of a YAML text, alternating.
func parseMapping(text []byte) (entries []*yaml.Node, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if err := d.Decode(&doc); errors.Is(err, io.EOF) {
			return entries, nil
		} else if err != nil {
			return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
		}
		switch top := doc.Content[0]; {
		case top.Kind == yaml.MappingNode:
			entries = append(entries, top.Content...)
		case top.Tag != "!!null":
			return nil, fmt.Errorf(`line %d: expected "KEY: VALUE", with a space after the colon`, top.Line)
		}
	}
}

// withLine adds the line to a syntax error that lacks it. The parser omits it for the first line and for bad encodings.
func withLine(text []byte, err error) error {
	if strings.HasPrefix(err.Error(), "line ") {
		return err
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	good := sort.Search(len(lines)-1, func(last int) bool {
		_, e := parseMapping(bytes.Join(lines[:last+1], nil))
		return e != nil && e.Error() == err.Error()
	})
	return fmt.Errorf("line %d: %w", good+1, err)
}

// set sets the value of a key, whose name is in lower case and has no separators. dir is the file's directory.
func (s *settings) set(name string, value *yaml.Node, dir string) error {
	if !slices.Contains([]string{"cluster", "keyfile", "timeout"}, name) {
		return errors.New("unknown key; the keys are cluster, key-file and timeout")
	}
	values := []*yaml.Node{value}
	if name == "cluster" && value.Kind == yaml.SequenceNode {
		values = value.Content
	}
	var texts []string
	for _, v := range values {
		if v.Kind != yaml.ScalarNode || v.Tag == "!!null" || strings.TrimSpace(v.Value) == "" {
			return errors.New("expected a value")
		}
		texts = append(texts, strings.TrimSpace(v.Value))
	}
	text := strings.Join(texts, ",")
	var err error
	switch name {
	case "cluster":
		err = s.cluster.Set(strings.Join(strings.Fields(text), ","))
	case "keyfile":
		s.keyFile, err = resolvePath(text, dir)
	case "timeout":
		if s.timeout, err = time.ParseDuration(text); err != nil || s.timeout <= 0 {
			err = fmt.Errorf("%q is not a positive duration, such as 30s", text)
		}
	}
	return err
}

// resolvePath expands ~/, and makes a relative path relative to dir.
func resolvePath(path, dir string) (string, error) {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		home, err := os.UserHomeDir()
		return filepath.Join(home, rest), err
	}
	if filepath.IsAbs(path) {
		return path, nil
	}
	return filepath.Join(dir, path), nil
}
