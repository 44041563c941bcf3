package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// guesses has advice for the commands that people expect, and that have another name or program.
var guesses = map[string]string{
	"mount": "eggsfuse mounts the file system: eggsfuse ADDR MOUNTPOINT",
	"quota": "'eggs policy set DIR quota=SIZE' sets a quota, and 'eggs df DIR' shows it",
	"list":  "use 'eggs ls'", "remove": "use 'eggs rm PATH'", "delete": "use 'eggs rm PATH'",
	"disk remove": "use 'eggs disk drain DISK', and then 'eggs disk retire DISK'",
	"disk delete": "use 'eggs disk drain DISK', and then 'eggs disk retire DISK'",
	"key remove":  "use 'eggs key revoke NAME'", "key delete": "use 'eggs key revoke NAME'",
}

// unknownCommand is the error for a word that is no command below parent.
func unknownCommand(parent *cobra.Command, word string) error {
	text := fmt.Sprintf("unknown command %q for %q", word, parent.CommandPath())
	parent.SuggestionsMinimumDistance = 2
	if advice, ok := guesses[strings.TrimPrefix(parent.CommandPath()+" "+word, "eggs ")]; ok {
		text += ": " + advice
	} else if similar := parent.SuggestionsFor(word); len(similar) > 0 {
		text += ": did you mean " + strings.Join(similar, " or ") + "?"
	}
	return errors.New(text)
}
