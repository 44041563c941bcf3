package alerts

import (
	"flag"
	"os"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

var update = flag.Bool("update", false, "write the rules and the dashboard in packaging")

const root = "../../../"

// What is shipped is made of the list of metrics as it is now.
func TestGolden(t *testing.T) {
	dashboard, err := Dashboard()
	require.NoError(t, err)
	for name, want := range map[string]string{
		"prometheus/eggsfs.rules.yml": Rules(), "prometheus/eggsfs-dashboard.json": string(dashboard),
		"helm/eggsfs/files/eggsfs.rules.yml": Rules(),
	} {
		file := root + "packaging/" + name
		if *update {
			require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
		}
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("%s is out of date: make golden (%v)", file, err)
		}
	}
}

// An alert at night leads to a page that says what to do, and that page is in the runbook's table.
func TestPages(t *testing.T) {
	table, err := os.ReadFile(root + "docs/runbook/README.md")
	require.NoError(t, err)
	for _, a := range All() {
		page, err := os.ReadFile(root + "docs/runbook/" + a.Page + ".md")
		if err != nil || !strings.Contains(string(page), "**You type**") {
			t.Errorf("%s: its page %s does not say what to type: %v", a.Name, a.Page, err)
		}
		if !strings.Contains(string(table), "("+a.Page+".md)") {
			t.Errorf("%s: the runbook's table does not have %s", a.Name, a.Page)
		}
	}
}
