package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Row is one measurement.
type Row struct {
	Key    string    `json:"key,omitempty"` // what targets and ratios name it by
	Part   string    `json:"part"`
	What   string    `json:"what"`
	Column string    `json:"column,omitempty"` // set in all rows of a part that is printed as a matrix
	Unit   string    `json:"unit"`
	Values []float64 `json:"values"` // one a trial
	Worst  bool      `json:"-"`      // the worst value counts, not the median
	Note   string    `json:"note,omitempty"`
	Failed string    `json:"failed,omitempty"` // why there are no values

	results []result             // of each trial, for the note
	cpu     map[string][]float64 // of each trial, by whose it is

	Baseline []float64 `json:"baseline,omitempty"` // its values, from the same rounds
	Ratio    float64   `json:"ratio,omitempty"`    // to the baseline: see pairedRatio

	Value   float64 `json:"value"` // the median, or the worst
	Target  string  `json:"target,omitempty"`
	Verdict string  `json:"verdict,omitempty"` // met, missed, or empty

	Regressed bool `json:"regressed,omitempty"` // it has missed a target relative to the baseline
}

// Target is what a row's value must be: below or above a limit in the row's unit. Or below or above Limit and Times
// the value of another row, Of. With Or there are several such rows, of which the lowest counts, or the highest. One
// that is not there or has failed does not count. With Baseline, the other row is the same row of the baseline.
type Target struct {
	Key    string
	Op     string // "<", "≤" or "≥"
	Limit  float64
	Times  float64
	Of     string
	Or     []string
	Higher bool
	Label  string // what Of is called

	Baseline bool
}

// others returns the keys of the rows that the target compares with.
func (t Target) others() []string { return append([]string{t.Of}, t.Or...) }

// Report is a whole run.
type Report struct {
	Machine []string `json:"machine"` // lines
	Rows    []*Row   `json:"rows"`
}

// add appends a row and returns it.
func (r *Report) add(row Row) *Row {
	r.Rows = append(r.Rows, &row)
	return &row
}

// addTrial adds a row, or its values to the one with that key. One failed trial fails the row.
func (r *Report) addTrial(trial Row) *Row {
	row := r.find(trial.Key)
	if row == nil {
		row = r.add(trial)
	} else {
		row.Values = append(row.Values, trial.Values...)
		row.results = append(row.results, trial.results...)
	}
	if row.Failed = cmp.Or(row.Failed, trial.Failed); row.Failed != "" {
		row.Values = nil
	}
	return row
}

// describe adds a line about a system to the head of the report, once.
func (r *Report) describe(name, text string) {
	if line := "- " + name + ": " + text; text != "" && !slices.Contains(r.Machine, line) {
		r.Machine = append(r.Machine, line)
	}
}

// fail appends a row that says why a measurement failed.
func (r *Report) fail(part, what, key string, err error) {
	r.add(Row{Part: part, What: what, Key: key, Failed: oneLine(err)})
}

func oneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }

func (r *Report) find(key string) *Row {
	i := slices.IndexFunc(r.Rows, func(row *Row) bool { return row.Key == key })
	if key == "" || i < 0 {
		return nil
	}
	return r.Rows[i]
}

// arrange puts rows beside each other that measure the same on several systems. Parts, and what is measured in each,
// stay in the order in which they came.
func (r *Report) arrange() {
	order, place := map[string]int{}, map[*Row]int{}
	for _, row := range r.Rows {
		if _, ok := order[row.Part]; !ok {
			order[row.Part] = len(order)
		}
	}
	for _, row := range r.Rows {
		_, what, _ := strings.Cut(row.Key, ".") // after the system's name
		what = cmp.Or(what, row.What)
		if what = row.Part + "\n" + what; order[what] == 0 {
			order[what] = len(order)
		}
		place[row] = order[what]
	}
	slices.SortStableFunc(r.Rows, func(a, b *Row) int {
		return cmp.Or(order[a.Part]-order[b.Part], place[a]-place[b])
	})
}

// evaluate fills in each row's value, targets and verdict.
func (r *Report) evaluate(targets []Target) {
	for _, row := range r.Rows {
		if row.Value = median(row.Values); row.Worst && len(row.Values) > 0 {
			row.Value = slices.Max(row.Values)
		}
		row.Ratio = pairedRatio(row.Values, row.Baseline)
	}
	for _, row := range r.Rows {
		var label, verdict []string
		row.Regressed = false
		for _, t := range targets {
			if t.Key != row.Key {
				continue
			}
			limit, text, there := r.limit(t, row)
			if text != "" {
				label = append(label, text)
			}
			if there && row.Failed == "" {
				met := meets(row.Value, t.Op, limit)
				verdict = append(verdict, met)
				row.Regressed = row.Regressed || (t.Baseline && met != "met")
			}
		}
		row.Target, row.Verdict = strings.Join(label, "; "), strings.Join(verdict, "; ")
	}
}

// limit returns t's limit and its description. It is not there if t compares with what was not measured.
func (r *Report) limit(t Target, row *Row) (limit float64, text string, there bool) {
	unit := row.Unit
	if t.Of == "" && !t.Baseline {
		return t.Limit, t.Op + " " + quantity(t.Limit, unit), true
	}
	text = t.Op + " " + t.Label
	if t.Times != 1 {
		text = fmt.Sprintf("%s %.3g × %s", t.Op, t.Times, t.Label)
	}
	if t.Limit != 0 {
		text += " + " + quantity(t.Limit, unit)
	}
	var values []float64
	if t.Baseline && len(row.Baseline) > 0 {
		values = append(values, row.baselineValue())
	}
	failed := false
	for _, key := range t.others() {
		if other := r.find(key); other != nil && other.Failed == "" {
			values = append(values, other.Value)
		} else if other != nil {
			failed = true
		}
	}
	switch {
	case len(values) > 0 && t.Higher:
		limit = t.Limit + t.Times*slices.Max(values)
	case len(values) > 0:
		limit = t.Limit + t.Times*slices.Min(values)
	case failed:
		return 0, text + ", which failed", false
	default:
		return 0, "", false // that was not part of this run
	}
	return limit, text + " = " + quantity(limit, unit), true
}

// baselineValue is the value of the baseline that corresponds to Value, so that their quotient is Ratio.
func (row *Row) baselineValue() float64 {
	if row.Ratio == 0 {
		return median(row.Baseline)
	}
	return row.Value / row.Ratio
}

// meets returns "met", or by how much the target was missed.
func meets(v float64, op string, limit float64) string {
	switch {
	case op == "<" && v < limit, op == "≤" && v <= limit, op == "≥" && v >= limit:
		return "met"
	case limit == 0:
		return "**missed**"
	}
	return fmt.Sprintf("**missed**: %.3g ×", v/limit)
}

// markdown prints the tables, one a part.
func (r *Report) markdown(w io.Writer) {
	for _, line := range r.Machine {
		fmt.Fprintln(w, line)
	}
	part := ""
	for _, row := range r.Rows {
		if row.Column != "" {
			if row.Part != part {
				part = row.Part
				r.matrix(w, part)
			}
			continue
		}
		if row.Part != part {
			part = row.Part
			fmt.Fprintf(w, "\n## %s\n\n| | measured | ÷ baseline | with | target | |\n|%s\n", part,
				strings.Repeat("---|", 6))
		}
		measured := quantity(row.Value, row.Unit)
		if row.Failed != "" {
			measured = "failed: " + strings.ReplaceAll(row.Failed, "|", "/")
		}
		ratio := ""
		if row.Ratio > 0 {
			ratio = fmt.Sprintf("%.2f", row.Ratio)
		}
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s | %s |\n", row.What, measured, ratio, row.Note,
			row.Target, row.Verdict)
	}
	met, missed, failed := r.count()
	fmt.Fprintf(w, "\n%d targets met, %d missed; %d measurements failed.\n", met, missed, failed)
	for _, row := range r.Rows {
		if row.Regressed {
			fmt.Fprintf(w, "- **regression**: %s: %s against %s\n", row.What, quantity(row.Value, row.Unit),
				quantity(row.baselineValue(), row.Unit))
		}
	}
}

func (r *Report) count() (met, missed, failed int) {
	for _, row := range r.Rows {
		m := strings.Count(row.Verdict, "missed")
		missed += m
		if row.Verdict != "" {
			met += strings.Count(row.Verdict, "met")
		}
		if row.Failed != "" {
			failed++
		}
	}
	return met, missed, failed
}

func (r *Report) json(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(r)
}

// quantity prints a value with its unit, with three significant digits or all before the point.
func quantity(v float64, unit string) string {
	text := ""
	switch {
	case v >= 999.5:
		text = thousands(int64(v + 0.5))
	case v >= 100:
		text = fmt.Sprintf("%.0f", v)
	case v >= 10:
		text = strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0")
	case v >= 1 || v == 0:
		text = fmt.Sprintf("%.3g", v)
	default:
		text = fmt.Sprintf("%.2g", v)
	}
	if strings.HasPrefix(unit, "/") {
		return text + unit
	}
	return text + " " + unit
}

func thousands(n int64) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// median is the middle of the values, 0 without any; of an even number the mean of the two in the middle.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(values))
	if n := len(s); n%2 == 0 {
		return (s[n/2-1] + s[n/2]) / 2
	}
	return s[len(s)/2]
}
