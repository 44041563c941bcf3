package devcmd

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/require"
)

// TestAdviceReader checks that each piece of advice is reported once, also if a read ends within its line.
func TestAdviceReader(t *testing.T) {
	plain := mountAdvice{"refused", "/mnt/f", "eggs policy set / files=changeable"}
	quoted := mountAdvice{"a program got EROFS", "/mnt/\" fix=x\n\\", `eggs policy set '/a "b"' files=changeable`}
	var text bytes.Buffer
	log := slog.New(slog.NewTextHandler(&text, nil))
	log.Info(plain.problem, "path", plain.path, "fix", plain.fix)
	first := text.Len()
	log.Info("no advice", "path", "a fix=b")
	log.Info(quoted.problem, "path", quoted.path, "fix", quoted.fix)

	r := adviceReader{log: filepath.Join(t.TempDir(), "log")}
	for _, step := range []struct {
		name string
		size int
		want []mountAdvice
	}{
		{"the last line is incomplete", text.Len() - 5, []mountAdvice{plain}},
		{"it is complete", text.Len(), []mountAdvice{quoted}},
		{"nothing is new", text.Len(), nil},
		{"the log was truncated", first, []mountAdvice{plain}},
	} {
		require.NoError(t, os.WriteFile(r.log, text.Bytes()[:step.size], 0o600))
		var got []mountAdvice
		require.NoError(t, r.read(func(a mountAdvice) { got = append(got, a) }))
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}

// TestDevChangeableName checks that --changeable takes only the name of a directory in the root.
func TestDevChangeableName(t *testing.T) {
	for _, name := range []string{"", "/", "..", "a/b", "--s3", ".snapshot", strings.Repeat("n", 256)} {
		d := devCluster{changeable: name}
		if err := d.checkChangeable(); !errors.As(err, new(cli.UsageError)) {
			t.Errorf("%q: got %v, want a usage error", name, err)
		}
	}
	d := devCluster{changeable: "/work/"}
	if err := d.checkChangeable(); err != nil || d.changeable != "work" {
		t.Errorf("/work/: got %q, %v", d.changeable, err)
	}
}
