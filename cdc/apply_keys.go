package cdc

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// putKey lists a restricted key, revokes it, or records its new signer.
func (a *applier) putKey(op *wire.PutKey) *wire.Error {
	const verb = "cdc.PutKey"
	have := &wire.KeyFact{}
	found := load(a.tx, keyKey(op.Key.Id), have)
	list := slices.Clone(a.m.Keys())
	signer := ""
	if a.version >= wire.KeySignersVersion && !op.Revoke {
		signer = op.Key.Signer
	}
	switch {
	case len(signer) > maxFactText:
		return refusal(verb, eggs.Invalid, 0, op.Key.Name, "the signer's id is too long")
	case op.Revoke && !found:
		return refusal(verb, eggs.NotExist, 0, op.Key.Name, "")
	case op.Revoke && have.Revoked == 0:
		have.Revoked = int64(a.now)
	case found && signer != "":
		have.Signer = signer
	case found: // as it is
		return nil
	default:
		if slices.ContainsFunc(list, func(k *wire.KeyFact) bool { return k.Name == op.Key.Name && k.Revoked == 0 }) {
			return refusal(verb, eggs.Exist, 0, op.Key.Name, "another key has this name: revoke that first")
		}
		if e := a.checkKeyVolume(op.Key); e != nil {
			return e
		}
		if len(list) >= a.keyLimit() {
			oldest := slices.MinFunc(list, func(x, y *wire.KeyFact) int { return compareRevoked(x, y) })
			if oldest.Revoked == 0 {
				return refusal(verb, eggs.TooLarge, 0, op.Key.Name, "there are too many keys: revoke some")
			}
			a.tx.Delete(keyKey(oldest.Id))
			list = slices.DeleteFunc(list, func(k *wire.KeyFact) bool { return k.Id == oldest.Id })
		}
		have = &wire.KeyFact{Id: op.Key.Id, Name: op.Key.Name, Role: op.Key.Role, Made: int64(a.now), Signer: signer}
		if a.knowsVolumes() {
			have.Volume = op.Key.Volume
		}
	}
	store(a.tx, keyKey(have.Id), have)
	list = insert(list, have)
	a.m.keys.Store(&list)
	a.m.publish(a.m.Facts()) // which wakes the waiters for changes
	return nil
}

func (a *applier) keyLimit() int {
	if a.version < wire.VolumesVersion {
		return maxKeysBeforeVolumes
	}
	return maxKeys
}

// compareRevoked orders keys by when they were revoked; good ones come last.
func compareRevoked(x, y *wire.KeyFact) int {
	switch {
	case x.Revoked == y.Revoked:
		return 0
	case x.Revoked != 0 && (y.Revoked == 0 || x.Revoked < y.Revoked):
		return -1
	}
	return 1
}

// readKeys reads the restricted keys.
func readKeys(r statestore.Reader) *[]*wire.KeyFact {
	list := []*wire.KeyFact{}
	each(r, prefixKey, func(_, v []byte) {
		k := &wire.KeyFact{}
		decode(v, k)
		list = append(list, k)
	})
	return &list
}
