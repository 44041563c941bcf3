package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/internal/settings/configfile"
	"eggsfs/internal/settings/units"
)

const SettingsHelp = `A settings file sets defaults for cluster, key-file and timeout, in YAML ("cluster: db1, db2").
It is --settings, $EGGS_SETTINGS, or the first that exists of $XDG_CONFIG_HOME/eggsfs/eggs.yaml
and /etc/eggsfs/eggs.yaml. A flag overrides a variable, and a variable overrides the file.`

var settingsSchema = configfile.Schema{
	Keys:  configfile.Keys{"cluster", "key-file", "timeout"},
	Lists: configfile.Keys{"cluster"},
	Help:  "cluster, key-file and timeout",
}

// settings are the values of a settings file. Those that the file does not set are zero.
type settings struct {
	cluster AddressesFlag
	keyFile string
	timeout time.Duration
}

// variable returns an environment variable without the quotes and carriage returns that environment files leave.
func variable(name string) string { return strings.Trim(os.Getenv(name), "\"' \r") }

// ApplySettings reads the settings file, and sets the options that no flag or variable has set.
func (o *Options) ApplySettings(given func(flag string) bool) error {
	path := o.findSettings()
	if path == "" {
		return nil
	}
	s, err := readSettings(path)
	if err != nil {
		return UsageError{fmt.Errorf("settings file %s: %w", Quoted(path), err)}
	}
	if s.cluster != "" && !given("cluster") && variable("EGGS_CLUSTER") == "" {
		o.Cluster = string(s.cluster)
	}
	if o.KeyFile == "" && variable("EGGS_KEY_FILE") == "" {
		o.KeyFile = s.keyFile
	}
	if s.timeout != 0 && !given("timeout") {
		o.Timeout = s.timeout
	}
	return nil
}

// findSettings returns the path of the settings file, or "" if there is none. It skips directories that the user may
// not search, such as the caller's home directory under sudo -u.
func (o *Options) findSettings() string {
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

func readSettings(path string) (s settings, err error) {
	err = settingsSchema.Read(path, func(e configfile.Entry) error { return s.set(e, filepath.Dir(path)) })
	return s, err
}

// set applies one entry. dir is the file's directory.
func (s *settings) set(e configfile.Entry, dir string) (err error) {
	blank := func(v string) bool { return strings.TrimSpace(v) == "" }
	missing := len(e.Values) == 0 && !e.List
	if missing || slices.ContainsFunc(e.Values, blank) {
		return errors.New("expected a value")
	}
	text := strings.TrimSpace(strings.Join(e.Values, " "))
	switch e.Name {
	case "cluster":
		err = s.cluster.Set(strings.Join(strings.Fields(text), ","))
	case "key-file":
		s.keyFile, err = ResolvePath(text, dir)
	case "timeout":
		s.timeout, err = units.ParseDuration(text)
		if err == nil && s.timeout == 0 {
			err = fmt.Errorf("%q is not a positive duration, such as 30s", text)
		}
	}
	return err
}

// ResolvePath expands ~/, and makes a relative path relative to dir.
func ResolvePath(path, dir string) (string, error) {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		home, err := os.UserHomeDir()
		return filepath.Join(home, rest), err
	}
	if filepath.IsAbs(path) {
		return path, nil
	}
	return filepath.Join(dir, path), nil
}

const (
	// HomeTime is how long status waits for settings on a mount. A leader change takes less.
	HomeTime = 2 * time.Second
	// ExplainTime bounds the search for what has filled the quotas, since a user is waiting.
	ExplainTime = 10 * time.Second
)

// AvoidSilentHome makes this process ignore the user's settings and key if they are on a mount that does not answer.
func (o *Options) AvoidSilentHome() {
	dir, err := os.UserConfigDir()
	if _, mounted := mountpath.Read(MountTable).Locate(dir); err != nil || !mounted {
		return
	}
	_, err = keyless.Within(HomeTime, func() ([]byte, error) {
		_, _ = os.ReadFile(filepath.Join(dir, "eggsfs", "eggs.yaml")) // only the wait matters
		return os.ReadFile(filepath.Join(dir, "eggsfs", "cluster.key"))
	})
	if err == keyless.ErrSilent {
		o.Say("note: %s does not answer, so settings and keys in it are ignored", Quoted(dir))
		os.Setenv("XDG_CONFIG_HOME", "/etc")
	}
}
