package auth

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
)

// Phase is how far a key is replaced, on one node or in one file. Nodes go from one to the next one after the other, so
// holders of the key in neighboring phases interoperate.
type Phase int

// The phases.
const (
	Accepting Phase = iota // the new key is accepted, the old one signs
	Signing                // the new key signs, the old one is accepted
	Alone                  // there is one key
)

// String says it as text.
func (p Phase) String() string {
	switch p {
	case Accepting:
		return "accepts both"
	case Signing:
		return "uses the new one, and accepts both"
	}
	return "accepts the new one only"
}

// maxOld is how many replaced keys are kept for files that were begun with them: of a file that is written for longer
// than so many replacements, the rest is refused.
const maxOld = 4

// pair returns the two keys of a ring in which one is replaced by the other.
func (r *ring) pair() (old, newer *secret, ok bool) {
	if len(r.secrets) != 2 {
		return nil, nil, false
	}
	a, b := r.secrets[0], r.secrets[1]
	if has(r.old, b.id) {
		a, b = b, a
	}
	return a, b, has(r.old, a.id) && !has(r.old, b.id)
}

// Phase returns how far the key is replaced. It fails with Kind Conflict when somebody does that by hand.
func (k *Key) Phase() (Phase, error) {
	r := k.now.Load()
	old, _, ok := r.pair()
	switch {
	case r.limited != nil:
		return 0, eggs.E("auth.Phase", eggs.Permission, "only the cluster's own key can be replaced, and this is "+
			r.limited.who.String())
	case len(r.secrets) == 1:
		return Alone, nil
	case !ok:
		return 0, eggs.E("auth.Phase", eggs.Conflict, fmt.Sprintf(
			"there are %d keys in the file, as while the key is replaced by hand: finish that first", len(r.secrets)))
	case r.secrets[0] == old:
		return Accepting, nil
	}
	return Signing, nil
}

// Young returns the id of the key that stays.
func (k *Key) Young() string {
	r := k.now.Load()
	if _, newer, ok := r.pair(); ok {
		return newer.id
	}
	return k.ID()
}

// Old returns the id of the key that is or was replaced last, or "".
func (k *Key) Old() string {
	if old := k.now.Load().old; len(old) > 0 {
		return old[0].id
	}
	return ""
}

// Rotate makes the key by which k, which is Alone, is to be replaced, and returns the ring for the first phase.
func (k *Key) Rotate() (*Key, error) {
	newer, err := newSecret()
	if err != nil {
		return nil, err
	}
	r := k.now.Load()
	old := slices.Concat(r.secrets, r.old)
	return keyOf([]*secret{r.secrets[0], newer}, old[:min(len(old), maxOld)], nil), nil
}

// In returns the ring for a phase of a key that is being replaced.
func (k *Key) In(p Phase) *Key {
	r := k.now.Load()
	old, newer, ok := r.pair()
	if !ok {
		return k
	}
	secrets := []*secret{old, newer}
	if p == Signing {
		secrets = []*secret{newer, old}
	} else if p == Alone {
		secrets = secrets[1:]
	}
	return keyOf(secrets, r.old, nil)
}

// Only returns a key that has only the secret with that id, or nil if k does not accept that secret.
func (k *Key) Only(id string) *Key {
	for _, s := range k.now.Load().secrets {
		if s.id == id {
			return keyOf([]*secret{s}, nil, nil)
		}
	}
	return nil
}

// Step returns what a node whose key is k has when it is asked to adopt next: that, or k when it has come further. It
// fails with Kind Conflict when nodes that have not adopted it would not be compatible with that.
func (k *Key) Step(next *Key) (*Key, error) {
	refuse := func(format string, a ...any) (*Key, error) {
		return nil, eggs.E("auth.Step", eggs.Conflict, fmt.Sprintf(format, a...))
	}
	from, err := k.Phase()
	if err != nil {
		return nil, err
	}
	to, err := next.Phase()
	if err != nil {
		return nil, err
	}
	switch {
	case k.Young() == next.Young() && to <= from:
		return k, nil
	case k.Young() == next.Young() && to == from+1:
		return next, nil
	case k.Young() == next.Young():
		return refuse("the node has not come so far: it %s", from)
	case from != Alone:
		return refuse("the key is being replaced by %s already: go on with the key file that has that one", k.Young())
	case to != Accepting || next.Old() != k.ID():
		return refuse("the node has key %s, which is not the one to be replaced", k.ID())
	}
	return next, nil
}
