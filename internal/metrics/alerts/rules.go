package alerts

import (
	"fmt"
	"strconv"
	"strings"
)

// Rules returns the file for Prometheus.
func Rules() string {
	var b strings.Builder
	b.WriteString("# Made by `make golden` from the list of metrics. docs/guide/monitor.md says how to load it.\n" +
		"groups:\n  - name: eggsfs\n    rules:\n")
	writeExpr := func(what, name, expr string) {
		fmt.Fprintf(&b, "      - %s: %s\n        expr: |-\n", what, name)
		for line := range strings.SplitSeq(expr, "\n") {
			fmt.Fprintf(&b, "          %s\n", line)
		}
	}
	writeExpr("record", diskSeconds, callSeconds())
	for _, a := range All() {
		writeExpr("alert", a.Name, a.Expr)
		fmt.Fprintf(&b, "        for: %s\n        labels:\n          severity: %s\n        annotations:\n"+
			"          summary: %s\n          runbook_url: docs/runbook/%s.md\n",
			a.For, a.Severity, strconv.Quote(a.Summary), a.Page)
	}
	return b.String()
}
