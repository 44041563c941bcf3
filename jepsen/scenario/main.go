package scenario

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"eggsfs/internal/testing/programs"
)

// binaries builds the programs at its first call, and returns their folder. Main sets it.
var binaries func() string

// dependOnSources calls programs.DependOn for the first test that starts a cluster. Main sets it.
var dependOnSources func(*testing.T)

// Binaries returns the directory of the binaries under test. They are built once, when the first test needs them.
func Binaries() string { return binaries() }

// Main is the TestMain of a package of scenarios. source is the folder of the programs' sources.
func Main(m *testing.M, source string) {
	checkPanics, err := programs.WatchPanics() // before any test copies the environment
	exitOnError(err)
	release := func() {}
	binaries = sync.OnceValue(func() (dir string) {
		dir, release, err = programs.Build(source)
		exitOnError(err)
		return dir
	})
	var once sync.Once
	dependOnSources = func(t *testing.T) { once.Do(func() { programs.DependOn(t, source) }) }
	os.Setenv("EGGS_SETTINGS", os.DevNull) // not the settings of the user who runs the tests
	code := m.Run()
	release()
	checkPanics()
	os.Exit(code)
}

func exitOnError(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
