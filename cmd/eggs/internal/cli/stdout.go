package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"text/tabwriter"

	"golang.org/x/term"

	"eggsfs/internal/display"
)

// Output is standard output. On a terminal it escapes control characters. It remembers the first error, so that a
// command fails whose output was lost, such as on a full disk: a script would take it for an empty answer.
type Output struct{ Err error }

var Stdout = &Output{}

func (o *Output) Write(p []byte) (int, error) {
	if term.IsTerminal(int(os.Stdout.Fd())) {
		return display.NewWriter(o.Exact()).Write(p)
	}
	return o.Exact().Write(p)
}

// Exact returns standard output for data, which is written unchanged to a terminal too.
func (o *Output) Exact() io.Writer { return exactOutput{o} }

type exactOutput struct{ o *Output }

func (e exactOutput) Write(p []byte) (int, error) {
	n, err := os.Stdout.Write(p)
	e.o.Err = cmp.Or(e.o.Err, err)
	return n, err
}

// NewTable returns a writer that aligns tab-separated columns, and writes the header to it unless that is empty.
func NewTable(out io.Writer, header string) *tabwriter.Writer {
	w := tabwriter.NewWriter(out, 0, 1, 2, ' ', 0)
	if header != "" {
		fmt.Fprintln(w, header)
	}
	return w
}
