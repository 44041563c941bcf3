package treesync

import (
	"cmp"

	"eggsfs/client"
	"eggsfs/eggs"
)

// CheckConsistent fails with Kind Busy if a snapshot must not be copied, because it has a part of a mirror's round.
func CheckConsistent(s client.NamedSnapshot) error {
	if !s.MidRound {
		return nil
	}
	return eggs.E("treesync.Diff", eggs.Busy, "a mirror's replica below the directory is in the middle of a round: "+
		"try again, or copy each replica by itself")
}

// AsOf returns the age of a snapshot's copy, which is that of the oldest replica in it, if it has any.
func AsOf(s client.NamedSnapshot) eggs.Time { return min(cmp.Or(s.AsOf, s.Time), s.Time) }
