// Package tutorial tests the trial cluster as a new user meets it: docs/tutorial.md, and `eggs dev --changeable`.
//
// Each test has its own network namespace, so commands run as printed, with the default ports. The page is read by
// these rules:
//
//   - In a "console" block, a line that begins with "$ " is a command, which a trailing backslash continues. The lines
//     up to the next command are its whole output.
//   - "…" matches any text within a line. On a line of its own, it matches any number of lines.
//   - A command must succeed, unless it ends with "# fails".
//   - The test begins without programs. "make" adds those that the Makefile builds for its targets.
//   - "make cluster" and "bin/eggs dev" run in the first terminal, after Ctrl-C of their predecessor. A "text" block is
//     further output of that terminal. All other commands share one shell.
//   - "eggs status" is repeated until its output matches, since the cluster's health changes in the background.
package tutorial
