package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
)

// printPaths prints a line "data PATH", and a line "disk PATH" for each disk that the settings name. The systemd
// generator runs it before file systems are mounted, so it does not access the paths or check other settings.
func printPaths(w io.Writer, f *pflag.FlagSet) error {
	s, err := readSettings(f, os.Environ())
	if err != nil {
		return err
	}
	r := &reader{settings: s}
	disks, err := r.disks()
	if err := cmp.Or(err, r.err); err != nil {
		return err
	}
	var paths [][2]string
	if data := r.path("data"); data != "" {
		paths = append(paths, [2]string{"data", data})
	}
	for _, d := range disks {
		paths = append(paths, [2]string{"disk", d.Path})
	}
	for _, p := range paths {
		path, err := filepath.Abs(p[1])
		if err != nil {
			return fmt.Errorf("--%s %s: %w", p[0], p[1], err)
		}
		if strings.Contains(path, "\n") {
			return fmt.Errorf("--%s %q: a unit file can't name a path with a newline", p[0], p[1])
		}
		if _, err := fmt.Fprintln(w, p[0], path); err != nil {
			return err
		}
	}
	return nil
}
