// Package check judges recorded histories. A checker is a function of events alone, so a run can be judged again later.
// It returns verdicts, each with the shortest excerpt of the history that shows the fault.
package check

import (
	"fmt"
	"slices"

	"eggsfs/jepsen/history"
)

// maxExcerpt is how many events of an excerpt a report shows.
const maxExcerpt = 14

// Verdict is the result of one check.
type Verdict struct {
	Check   string   `json:"check"`
	OK      bool     `json:"ok"`
	Text    string   `json:"text"`
	Excerpt []string `json:"excerpt,omitempty"`
	Visual  string   `json:"visual,omitempty"` // file of a picture, beside the report
}

func good(check, format string, a ...any) Verdict {
	return Verdict{Check: check, OK: true, Text: fmt.Sprintf(format, a...)}
}

func bad(check string, excerpt []history.Event, format string, a ...any) Verdict {
	v := Verdict{Check: check, Text: fmt.Sprintf(format, a...)}
	if len(excerpt) > maxExcerpt {
		v.Excerpt = append(v.Excerpt, fmt.Sprintf("… %d more before", len(excerpt)-maxExcerpt))
		excerpt = excerpt[len(excerpt)-maxExcerpt:]
	}
	for _, e := range excerpt {
		v.Excerpt = append(v.Excerpt, e.String())
	}
	return v
}

// Passed reports whether all verdicts are good. It is false when there are none.
func Passed(all []Verdict) bool {
	return len(all) > 0 && !slices.ContainsFunc(all, func(v Verdict) bool { return !v.OK })
}
