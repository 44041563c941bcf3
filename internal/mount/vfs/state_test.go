package vfs

import (
	"os"
	"strings"
	"testing"

	"eggsfs/internal/mount/closing"
)

// The publishing rule is the same here, in the code and in the package comment, row by row.
func TestPublishingRule(t *testing.T) {
	const rule = `
              write         truncate      close         crash         last close    release
finished      EROFS         dirty         finished      finished      finished      finished
clean         dirty         dirty         clean         clean         clean         clean
dirty         dirty         dirty         acknowledged  torn          publish       publish
torn          dirty         dirty         acknowledged  torn          publish       torn
acknowledged  acknowledged  acknowledged  acknowledged  acknowledged  publish       publish
`
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	if want := strings.ReplaceAll(rule, "\n", "\n//\t"); !strings.Contains(string(doc), strings.TrimSuffix(want, "//\t")) {
		t.Error("the package comment has another table")
	}
	rows := strings.Split(strings.Trim(rule, "\n"), "\n")[1:]
	if len(rows) != len(transitions) {
		t.Fatalf("the code has %d states, want %d", len(transitions), len(rows))
	}
	for s, row := range rows {
		is := state(s).String()
		for _, next := range transitions[s] {
			is += " " + next.String()
		}
		if want := strings.Join(strings.Fields(row), " "); is != want {
			t.Errorf("the code says %q, want %q", is, want)
		}
	}
}

// A file that is to be published stays dirty until that succeeds, so that the next close tries again.
func TestPublishNow(t *testing.T) {
	table := newInodeTable()
	f := &file{fs: &FS{inodes: table}, state: dirty}
	table.insert(f)
	for _, step := range []struct {
		event   closing.Event
		becomes state
		publish bool
	}{
		{closing.Write, dirty, false},
		{closing.Crash, torn, false},
		{closing.Release, torn, false},
		{closing.Write, dirty, false},
		{closing.LastClose, dirty, true},
		{closing.Close, acknowledged, false},
		{closing.Crash, acknowledged, false},
		{closing.Release, dirty, true},
	} {
		if publish := f.on(step.event); publish != step.publish || f.state != step.becomes || table.unpublished != 1 {
			t.Fatalf("event %d: %s, published %v, %d unpublished; want %s, %v, 1",
				step.event, f.state, publish, table.unpublished, step.becomes, step.publish)
		}
	}
	table.setState(f, clean)
	if f.on(closing.Release) || table.unpublished != 0 {
		t.Errorf("a published file is published again, or counts as unpublished (%d)", table.unpublished)
	}
}
