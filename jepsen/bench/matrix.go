package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// cell adds a row that has a Column, with its value or the reason why there is none.
func (r *Report) cell(row Row, value float64, err error) {
	if err != nil {
		row.Failed = err.Error()
	} else {
		row.Values = []float64{value}
	}
	r.add(row)
}

// matrix prints a part as a table with a line for each What, and a column for each Column.
func (r *Report) matrix(w io.Writer, part string) {
	var lines, columns []string
	cells := map[[2]string]string{}
	for _, row := range r.Rows {
		if row.Part != part {
			continue
		}
		if !slices.Contains(lines, row.What) {
			lines = append(lines, row.What)
		}
		if !slices.Contains(columns, row.Column) {
			columns = append(columns, row.Column)
		}
		cells[[2]string{row.What, row.Column}] = row.cellText()
	}
	fmt.Fprintf(w, "\n## %s\n\n| | %s |\n|---|%s\n", part, strings.Join(columns, " | "),
		strings.Repeat("---|", len(columns)))
	for _, line := range lines {
		fmt.Fprintf(w, "| %s |", line)
		for _, column := range columns {
			fmt.Fprintf(w, " %s |", cells[[2]string{line, column}])
		}
		fmt.Fprintln(w)
	}
}

func (row *Row) cellText() string {
	text := quantity(row.Value, row.Unit) + " " + row.Note
	if row.Failed != "" {
		text = "failed: " + row.Failed
	} else if strings.Contains(row.Verdict, "missed") {
		text += " **missed**: " + row.Target
	}
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "|", "/")
}
