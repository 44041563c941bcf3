package filecmd

import (
	"bytes"
	"fmt"
	"io"
	"text/tabwriter"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/display"
)

// linesPerFlush is how many lines are buffered, and so aligned with each other: about 10 MB.
const linesPerFlush = 20_000

// listingWriter prints lines, the rows of a table, or the elements of a JSON array.
type listingWriter struct {
	json  bool
	table *tabwriter.Writer // nil unless the lines are rows
	text  bytes.Buffer
	lines int
}

func newListingWriter(json, table bool) *listingWriter {
	w := &listingWriter{json: json}
	if table && !json {
		w.table = cli.NewTable(&w.text, "")
	}
	return w
}

func (w *listingWriter) add(line string) {
	switch {
	case w.table != nil:
		fmt.Fprintln(w.table, line)
	case !w.json:
		fmt.Fprintln(&w.text, line)
	case w.lines == 0:
		w.text.WriteString("[\n  " + line)
	default:
		w.text.WriteString(",\n  " + line)
	}
	if w.lines++; w.lines%linesPerFlush == 0 {
		_ = w.flush() // stdout remembers the error
	}
}

func (w *listingWriter) flush() error {
	var to io.Writer = cli.Stdout
	if w.json {
		to = display.NewJSONWriter(cli.Stdout)
	} else if w.table != nil {
		_ = w.table.Flush() // to memory
	}
	if w.text.Len() == 0 {
		return nil
	}
	_, err := to.Write(w.text.Bytes())
	w.text.Reset()
	return err
}

func (w *listingWriter) close() error {
	if w.json && w.lines == 0 {
		w.text.WriteString("[]\n")
	} else if w.json {
		w.text.WriteString("\n]\n")
	}
	return w.flush()
}
