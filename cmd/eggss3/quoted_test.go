package main

import (
	"testing"

	"eggsfs/internal/testing/quoted"
)

// TestQuotedCommands checks that the command lines in all messages and help texts can be run.
func TestQuotedCommands(t *testing.T) { quoted.Check(t, newRoot) }
