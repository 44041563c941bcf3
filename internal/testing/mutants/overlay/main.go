// Overlay writes the product's files with all planted bugs into a directory, and prints the file for go build -overlay.
package main

import (
	"fmt"
	"os"

	"eggsfs/internal/testing/mutants"
	"eggsfs/internal/testing/patch"
)

func main() {
	if len(os.Args) != 2 {
		fail(fmt.Errorf("usage, in the module's folder: overlay FOLDER"))
	}
	top, err := os.Getwd()
	if err != nil {
		fail(err)
	}
	if err := os.MkdirAll(os.Args[1], 0o755); err != nil {
		fail(err)
	}
	list, err := patch.Overlay(top, os.Args[1], mutants.All())
	if err != nil {
		fail(err)
	}
	fmt.Println(list)
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, "overlay:", err)
	os.Exit(1)
}
