package cli

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/require"
	common "eggsfs/internal/testing/spellings"
)

// TestSettingsForms: a file means the same however an editor saved it.
func TestSettingsForms(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	const plain = "# production\ncluster: a, b:1\nkey-file: k\ntimeout: 1m\n"
	utf16 := "\xff\xfe" + strings.Join(strings.Split(plain, ""), "\x00") + "\x00"
	want := settings{"a:3447,b:1", filepath.Join(dir, "k"), time.Minute}
	for _, text := range []string{
		plain, "\ufeff" + plain, strings.ReplaceAll(plain, "\n", "\r\n"), strings.TrimSpace(plain), utf16,
		"---\n" + plain + "---\n", "Cluster: [a, 'b:1']\nkey_file: \"~/k\"\ntimeout: 60s # a comment",
		"cluster:\n  - a\n  - b:1\nkeyFile: " + want.keyFile + "  \n\ntimeout: 1m",
	} {
		if got, err := readSettings(clitest.WriteSettings(t, dir, text)); err != nil || got != want {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
}

// TestSettingsPrecedence: a flag overrides a variable, and a variable overrides the file in the default place.
func TestSettingsPrecedence(t *testing.T) {
	dir := t.TempDir()
	clitest.WriteSettings(t, filepath.Join(dir, "eggsfs"), "cluster: file\nkey-file: /file\ntimeout: 1s")
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv("EGGS_SETTINGS", "")
	for _, x := range []struct{ variables, flags, want string }{
		{"", "", "file:3447 /file 1s"},
		{"variable", "", "variable:3447  1s"}, // the client reads EGGS_KEY_FILE itself
		{"variable", "--cluster flag --key-file /flag --timeout 30s", "flag:3447 /flag 30s"},
		{"", "--cluster flag", "flag:3447 /file 1s"},
	} {
		t.Setenv("EGGS_CLUSTER", x.variables)
		t.Setenv("EGGS_KEY_FILE", x.variables)
		o, flags := &Options{}, pflag.NewFlagSet("", pflag.ContinueOnError)
		o.AddFlags(flags)
		require.NoError(t, flags.Parse(strings.Fields(x.flags)))
		err := o.ApplySettings(flags.Changed)
		if got := o.Cluster + " " + o.KeyFile + " " + o.Timeout.String(); err != nil || got != x.want {
			t.Errorf("variables %q, flags %q: got %q, %v; want %q", x.variables, x.flags, got, err, x.want)
		}
	}
}

// TestKeySpellings: the settings file reads the common notation.
func TestKeySpellings(t *testing.T) {
	dir := t.TempDir()
	common.Durations.Check(t, "timeout", func(text string) (time.Duration, error) {
		s, err := readSettings(clitest.WriteSettings(t, dir, "timeout: "+strconv.Quote(text)))
		return s.timeout, err
	})
	common.Files(t, func(text string) (string, error) {
		s, err := readSettings(clitest.WriteSettings(t, dir, text))
		return s.keyFile, err
	})
}
