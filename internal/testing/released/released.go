// Package released holds what was released of the Go interface: programs that import eggsfs, eggsfs/client,
// eggsfs/eggs or eggsfs/wire go on compiling.
//
// api.go names every exported constant, variable, function, type, field and method of the four
// packages, each with its type, as they were at the release. So a change that would break
// a program breaks the build of this package, at the line that says what is missing. A type may get another
// name if the old one stays as an alias; it may get more fields and methods. An interface may not: somebody may
// implement it.
//
// api.go was generated from release 0.9 by the program in record, and includes all that earlier releases exported,
// except for the names that only programs before 0.9 needed, which 0.10 has deleted.
// Generate it again for each release, whose commit is in docs/guide/upgrade.md, and check that the diff removes no
// name:
//
//	go build -o /tmp/record ./internal/testing/released/record
//	git worktree add /tmp/release COMMIT && cd /tmp/release
//	/tmp/record eggsfs eggsfs/client eggsfs/eggs eggsfs/wire >PATH/internal/testing/released/api.go
package released

// is compiles when its argument has exactly this type.
func is[T any](T) {}

// compares compiles when values of the type can be compared, as keys of a map are.
func compares[T comparable](*T) {}

// constant is a constant of the interface.
type constant struct {
	name     string
	now, was any
}
