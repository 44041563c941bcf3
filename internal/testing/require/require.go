// Package require has the assertion that all tests need: a step of the test has succeeded.
package require

// T is the part of testing.TB that rapid.T implements too.
type T interface {
	Helper()
	Fatal(args ...any)
}

// NoError ends the test unless err is nil.
func NoError(t T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
