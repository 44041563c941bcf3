// Package scenario has what the scenarios share: clusters that end with their test, commands, loads, users without a
// key, and checks. A scenario is a test of the real binaries with one story, or one kind of fault.
package scenario
