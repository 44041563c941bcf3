package alert

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

func configOf(t *testing.T, text string) (Config, error) {
	path := t.TempDir() + "/alert.conf"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return ReadConfig(path)
}

func TestConfigAsPeopleSaveIt(t *testing.T) {
	const plain = "COMMAND='mail -s \"a #1\" root'\n\n# why\nIGNORE=no-backups\n"
	windows := strings.ReplaceAll(plain, "\n", "\r\n")
	wide := strings.Join(strings.Split(windows, ""), "\x00")
	for _, text := range []string{
		plain, windows, "\ufeff" + windows, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide,
		strings.ReplaceAll(plain, "\n", "\r"), strings.ReplaceAll(plain, "'", ""),
		` export COMMAND = "mail -s \"a #1\" root" # to me` + "\n\tignore=no-backups # by cron ",
	} {
		if got, err := configOf(t, text); err != nil || got != (Config{Command: `mail -s "a #1" root`, Ignore: "no-backups"}) {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	if got, err := ReadConfig("../../../../packaging/alert.conf"); got.Command != "mail -s eggsfs root" {
		t.Errorf("the example: %q, %v", got, err)
	}
}

func TestConfigMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"\r\nCOMAND=x":         "line 2: unknown name COMAND",
		"COMMAND=a\nCOMMAND=b": "line 2: COMMAND is already set",
		`COMMAND="mail root`:   "plain quotes",
		`COMMAND=“mail root”`:  "plain quotes",
		"mail root":            "line 1: expected NAME=",
	} {
		if _, err := configOf(t, text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
