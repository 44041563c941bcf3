package display

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestWriter: no control character reaches a terminal, and ordinary text is unchanged.
func TestWriter(t *testing.T) {
	for text, want := range map[string]string{
		"a\tb\n": "a\tb\n", "über 日本\u00a0\ufffd": "über 日本\u00a0\ufffd", `a\033`: `a\033`,
		"\x1b]0;title\a": `\033]0;title\007`, "a\rb\b\x7f\x00": `a\015b\010\177\000`,
		"\u009b2J": `\302\2332J`, "\x9b2J": `\2332J`, "\xe6\x97": `\346\227`, "a\u202eb": `a\342\200\256b`,
	} {
		var got strings.Builder
		if n, err := NewWriter(&got).Write([]byte(text)); n != len(text) || err != nil || got.String() != want {
			t.Errorf("%q: wrote %q (%d, %v), want %q", text, got.String(), n, err, want)
		}
	}
	if got := Line("a\nb\tc"); got != `a\nb\tc` {
		t.Errorf("Line returned %q", got)
	}
}

// TestJSONWriter: encoding/json leaves C1 controls in strings. Escaping them does not change the value.
func TestJSONWriter(t *testing.T) {
	const name = "\x1b\x7f\u009b\u202eü"
	var out strings.Builder
	require.NoError(t, json.NewEncoder(NewJSONWriter(&out)).Encode(name))
	var got string
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || got != name {
		t.Errorf("decoded %q, %v", got, err)
	}
	if want := `"\u001b\u007f\u009b\u202eü"` + "\n"; out.String() != want {
		t.Errorf("wrote %q, want %q", out.String(), want)
	}
}

// TestErrorText: a message has no Go names, does not repeat the program's name, and quotes names.
func TestErrorText(t *testing.T) {
	dial := &eggs.Error{Op: "client.Open", Err: &eggs.Error{
		Op: "client.Dial", Name: "a:1", Kind: eggs.Unavailable,
		Err: &eggs.Error{Op: "wire.Dial", Name: "a:1", Kind: eggs.Unavailable, Err: syscall.ECONNREFUSED},
	}}
	const refused = `"a:1": unavailable: connection refused`
	for _, x := range []struct {
		err  error
		want string
	}{
		{dial, refused},
		{fmt.Errorf("mount: %w (3 attempts)", dial), "mount: " + refused + " (3 attempts)"},
		{errors.Join(dial, eggs.E("cdc.PutKey", eggs.Exist, "")), refused + "\nexists already"},
		{eggs.E("cdc.Do: raftgroup.Apply", eggs.IO, "raftlog.Sync: no space"), "input/output error: no space"},
		{&eggs.Error{Op: "eggs", Name: "/f", Kind: eggs.Corrupt}, `"/f": corrupt`},
		{&eggs.Error{Op: "eggs node drain", Name: "ab", Kind: eggs.Busy}, `node drain: "ab": busy`},
		{&eggs.Error{Op: "client.Read", Inode: eggs.Root, Kind: eggs.IsDir}, "inode 2000000000000001: is a directory"},
		{&eggs.Error{Op: "client.Lookup", Name: "a\nb", Kind: eggs.Busy}, `$'a\nb': busy`},
		{&fs.PathError{Op: "open", Path: "\x1b", Err: syscall.EIO}, `open $'\033': input/output error`},
		{fmt.Errorf("cannot mount: %w", context.Canceled), "cannot mount: interrupted"},
		{&eggs.Error{Op: "client.Read", Kind: eggs.Timeout, Err: context.DeadlineExceeded}, "timed out"},
		{errors.New("report.PDF: not a regular file"), "report.PDF: not a regular file"},
	} {
		if got := ErrorText(x.err); got != x.want {
			t.Errorf("got  %s\nwant %s", got, x.want)
		}
	}
}

// TestAnnotate: a node gets its host name in a sentence, but not in a command that a user copies.
func TestAnnotate(t *testing.T) {
	hosts := Hosts{0x1a2b3c4d00000001: "db1", 0x2222222200000002: "a\nb"}
	for text, want := range map[string]string{
		"node 1a2b3c4d is lost":            "node 1a2b3c4d (db1) is lost",
		"node 1a2b3c4d00000001 (a:1) is":   "node 1a2b3c4d00000001 (db1, a:1) is",
		"node 22222222 and node 33333333":  `node 22222222 ($'a\nb') and node 33333333`,
		"eggs node remove --lost 1a2b3c4d": "eggs node remove --lost 1a2b3c4d",
	} {
		if got := hosts.Annotate(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestFoldDisks: the disks of one node make one line. Other nodes, repetitions and later incidents keep their own.
func TestFoldDisks(t *testing.T) {
	var events []Event
	add := func(second int, format string, a ...any) {
		events = append(events, Event{Time: eggs.Time(second) * 1e9, Text: fmt.Sprintf(format, a...)})
	}
	const retired = "disk %08x of node %08x is retired after 1h0m%ds"
	add(0, "ready after 1s")
	add(0, "ready after 2s")
	for i := range 10 {
		add(i, retired, i, 1, i)
	}
	add(10, retired, 10, 2, 0)
	add(11, retired, 10, 2, 0)
	add(100, retired, 11, 1, 0)
	var got []string
	for _, e := range FoldDisks(events) {
		got = append(got, e.Text)
	}
	want := []string{
		"ready after 1s", "ready after 2s", fmt.Sprintf(retired, 0, 1, 0) + "; likewise 9 other disks",
		fmt.Sprintf(retired, 10, 2, 0), fmt.Sprintf(retired, 10, 2, 0), fmt.Sprintf(retired, 11, 1, 0),
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// TestDuration: a day was printed as 24h0m0s. The text can be given to a flag again.
func TestDuration(t *testing.T) {
	for _, text := range []string{"24h", "1h30m", "10m", "1h0m10s", "1m30s", "10s", "500ms", "0s"} {
		d, err := time.ParseDuration(text)
		if got := Duration(d); err != nil || got != text {
			t.Errorf("%s is printed as %s (%v)", text, got, err)
		}
	}
}
