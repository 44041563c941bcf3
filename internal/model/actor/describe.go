package actor

import (
	"fmt"

	"eggsfs/internal/display"
)

// Describe returns what is known of an actor, escaped for a log or a terminal. keyName is the name of a.Key.
func (a Actor) Describe(keyName string) string {
	text := "cluster key"
	if a.Key != 0 {
		text = "key " + display.Quote(keyName)
	}
	if a.Host != "" {
		text += ", host " + display.Quote(a.Host)
	}
	if a.HasUID {
		text += fmt.Sprint(", user ", a.UID)
	}
	if a.Program != "" {
		text += ", program " + display.Quote(a.Program)
	}
	if a.Job != "" {
		text += ", job " + display.Quote(a.Job)
	}
	return text
}
