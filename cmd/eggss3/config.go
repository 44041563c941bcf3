package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"eggsfs/cmd/eggss3/smallfile"
)

// onlyFlags can't be set by the environment or the file: they select an action.
var onlyFlags = []string{"config", "help", "version"}

// set gives a flag a value, unless the command line did.
func set(f *pflag.Flag, value string) error {
	if f.Changed {
		return nil
	}
	return f.Value.Set(value)
}

// readFile reads the file of settings: one line for each, where the key is the flag's name.
func (s *settings) readFile(flags *pflag.FlagSet) error {
	path := s.config
	if path == "" {
		path = systemFile
	}
	text, err := smallfile.Read(path)
	if s.config == "" && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--config: %w", err)
	}
	var lines map[string]yaml.Node
	if err := yaml.Unmarshal(text, &lines); err != nil {
		return fmt.Errorf("--config %s: %w", path, err)
	}
	for key, value := range lines {
		f := flags.Lookup(key)
		at := fmt.Sprintf("%s:%d: %s", path, value.Line, key)
		switch {
		case f == nil || slices.Contains(onlyFlags, key):
			return fmt.Errorf("%s is no setting; they are the flags of 'eggss3 --help' without \"--\"", at)
		case value.Kind == yaml.SequenceNode:
			var all []string
			if err := value.Decode(&all); err != nil {
				return fmt.Errorf("%s: %w", at, err)
			}
			value.Value = strings.Join(all, ",")
		case value.Kind != yaml.ScalarNode:
			return fmt.Errorf("%s: expected a plain value", at)
		}
		if value.Value == "" {
			continue
		}
		if err := set(f, value.Value); err != nil {
			return fmt.Errorf("%s: %w", at, err)
		}
	}
	return nil
}

// variable is the name of a flag in the environment. Two are those that all programs of EggsFS know.
func variable(flag string) string {
	name := strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
	if flag == "cluster" || flag == "key-file" {
		return "EGGS_" + name
	}
	return "EGGS_S3_" + name
}

func readEnvironment(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		value := strings.Trim(os.Getenv(variable(f.Name)), "\"' \r") // as files of variables leave it
		if value == "" || slices.Contains(onlyFlags, f.Name) || err != nil {
			return
		}
		if e := set(f, value); e != nil {
			err = fmt.Errorf("%s=%s: %w", variable(f.Name), value, e)
		}
	})
	return err
}
