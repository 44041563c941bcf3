// Package arch enforces the project's rules as tests: the allowed imports, the sizes of structs, files,
// functions and lines, and the determinism of code that every replica runs. It also checks that the links, files, tests
// and commands that the docs refer to exist.
//
// The tests parse the files themselves, so that a planted violation can't hide behind the test cache.
package arch
