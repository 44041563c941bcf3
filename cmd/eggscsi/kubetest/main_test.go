//go:build kubernetes

package kubetest

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

var (
	repositoryDir = flag.String("repository", "", "root of the repository")
	toolsDir      = flag.String("tools", "", "directory that tools/kubernetes-tools.sh has filled")
	programsDir   = flag.String("programs", "", "directory with the static programs of the image")
	outDir        = flag.String("out", "", "directory for the sandbox's root and logs")
	keep          = flag.Bool("keep", false, "keep the sandbox after the tests, until SIGINT or SIGTERM")
)

// stageVariable tells the program which of its three runs this is.
const stageVariable = "EGGS_KUBETEST_STAGE"

func TestMain(m *testing.M) {
	flag.Parse()
	var err error
	switch os.Getenv(stageVariable) {
	case "":
		err = runSandbox()
	case "init":
		err = initSandbox()
	default:
		code := m.Run()
		if *keep {
			fmt.Printf("The sandbox stays up until Ctrl-C. To enter it: %s/enter [COMMAND]\n", *outDir)
			awaitSignal()
		}
		os.Exit(code)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "kubernetes-test:", err)
		os.Exit(1)
	}
}
