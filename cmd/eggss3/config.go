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

	"eggsfs/internal/settings/configfile"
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
	schema := configfile.OfFlags("eggss3", flags, onlyFlags)
	schema.Lists = schema.Keys
	schema.Item = emptyItem
	err := schema.Read(path, func(e configfile.Entry) error {
		values := slices.DeleteFunc(e.Values, func(v string) bool { return v == "" })
		if len(values) == 0 {
			return nil
		}
		return set(flags.Lookup(e.Name), strings.Join(values, ","))
	})
	if s.config == "" && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--config %s: %w", path, err)
	}
	return nil
}

// emptyItem accepts an item without a value, which a template may leave in a list.
func emptyItem(_ string, item *yaml.Node) (string, error) {
	if item.Kind != yaml.ScalarNode {
		return "", configfile.ErrItem
	}
	return "", nil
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
