package client

import (
	"context"
	"errors"
	"os"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// KeyInfo describes a restricted key.
type KeyInfo struct {
	ID      string // 16 hexadecimal digits
	Name    string
	Role    string // client or reader
	Made    eggs.Time
	Revoked eggs.Time // 0: it is not revoked
	State   KeyState
	Volume  eggs.InodeID // to which it is confined; 0: none
}

// KeyState says whether nodes accept a key.
type KeyState string

// The states of a key.
const (
	KeyValid    KeyState = "valid"
	KeyRevoked  KeyState = "revoked"
	KeyExpiring KeyState = "expiring" // not renewed yet: it expires when the current rotation is finished
	KeyExpired  KeyState = "expired"  // not renewed during a rotation
	KeyUnknown  KeyState = "unknown"  // a rotation may have ended it, and its signer is not recorded
)

// KeyInfoOf describes the key of a fact.
func KeyInfoOf(k *wire.KeyFact, state KeyState) KeyInfo {
	return KeyInfo{
		ID: auth.KeyID(k.Id).String(), Name: k.Name, Role: k.Role,
		Made: eggs.Time(k.Made), Revoked: eggs.Time(k.Revoked), State: state, Volume: eggs.InodeID(k.Volume),
	}
}

// MakeKey creates a key with the role client or reader, and writes its file, which must not exist. It needs the cluster
// key. Kinds: Exist if a key has that name, Version while some nodes do not support such keys.
func (c *Client) MakeKey(ctx context.Context, role, name, file string) (KeyInfo, error) {
	k, _, err := c.IssueKey(ctx, KeyRequest{Role: role, Name: name, File: file})
	return k, fail("MakeKey", 0, name, err)
}

// KeyRequest describes a restricted key to issue.
type KeyRequest struct {
	Volume     eggs.InodeID // to which it is confined; 0: none
	Role, Name string
	File       string // to create for it; with NoFile it is ignored
	NoFile     bool
}

// IssueKey is MakeKey with all options. It also returns the content of the key file.
func (c *Client) IssueKey(ctx context.Context, r KeyRequest) (KeyInfo, []byte, error) {
	if c.o.Key == nil {
		return KeyInfo{}, nil, eggs.E("", eggs.Unsupported, "the cluster key is required")
	}
	role, err := auth.ParseRole(r.Role)
	if err != nil {
		return KeyInfo{}, nil, err
	}
	if c.keyFile != nil { // connections outlast a rotation, so no dial may have read the new cluster key
		c.keyFile.Reload()
	}
	key, err := c.o.Key.IssueIn(r.Volume, role, r.Name)
	if err == nil && !r.NoFile {
		err = key.Create(r.File)
	}
	if err != nil {
		return KeyInfo{}, nil, err
	}
	fact := &wire.KeyFact{
		Id: uint64(key.Holder().Key), Name: r.Name, Role: r.Role, Signer: c.o.Key.ID(), Volume: uint64(r.Volume),
	}
	_, err = c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutKey{PutKey: &wire.PutKey{Key: fact}}})
	if err != nil && !r.NoFile {
		err = errors.Join(err, os.Remove(r.File)) // no node would accept it
	}
	if err != nil {
		return KeyInfo{}, nil, err
	}
	return KeyInfoOf(fact, KeyValid), key.Text(), nil
}
