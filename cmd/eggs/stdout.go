package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"text/tabwriter"

	"golang.org/x/term"

	"eggsfs/internal/display"
)

// output is standard output. On a terminal it escapes control characters. It remembers the first error, so that a
// command fails whose output was lost, such as on a full disk: a script would take it for an empty answer.
type output struct{ err error }

var stdout = &output{}

func (o *output) Write(p []byte) (int, error) {
	if term.IsTerminal(int(os.Stdout.Fd())) {
		return display.NewWriter(o.exact()).Write(p)
	}
	return o.exact().Write(p)
}

// exact returns standard output for data, which is written unchanged to a terminal too.
func (o *output) exact() io.Writer { return exactOutput{o} }

type exactOutput struct{ o *output }

func (e exactOutput) Write(p []byte) (int, error) {
	n, err := os.Stdout.Write(p)
	e.o.err = cmp.Or(e.o.err, err)
	return n, err
}

// newTable returns a writer that aligns tab-separated columns, and writes the header to it unless that is empty.
func newTable(out io.Writer, header string) *tabwriter.Writer {
	w := tabwriter.NewWriter(out, 0, 1, 2, ' ', 0)
	if header != "" {
		fmt.Fprintln(w, header)
	}
	return w
}
