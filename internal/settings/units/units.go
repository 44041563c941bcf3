// Package units parses sizes, rates and durations as people write them. Every flag, variable, configuration key, mount
// option and policy tag uses it, and checks only its own range.
//
// It imports only the standard library, so that package eggs may depend on it.
package units

import "errors"

// ErrAmbiguous marks a unit that has two common meanings. A parser returns it together with the value in minutes or
// bytes, which is how eggsnode 0.3 reads that unit.
var ErrAmbiguous = errors.New("ambiguous")

var (
	errComma    = errors.New("the comma is ambiguous, so write a fraction with a point")
	errNegative = errors.New("it is negative")
	errNoNumber = errors.New("a number is missing")
)
