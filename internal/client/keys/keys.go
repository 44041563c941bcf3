package keys

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// MakeForVolume is Client.MakeKey for a key that is confined to a volume, which it sees as "/". Kind NotExist if there
// is no such volume.
func MakeForVolume(
	ctx context.Context, c *client.Client, volume eggs.InodeID, role, name, file string,
) (client.KeyInfo, error) {
	k, _, err := issue(ctx, c, client.KeyRequest{Volume: volume, Role: role, Name: name, File: file})
	return k, rpc.Fail("MakeVolumeKey", volume, name, err)
}

// IssueForVolume is MakeForVolume for a caller that stores the key itself. It returns the content of the key file.
func IssueForVolume(ctx context.Context, c *client.Client, volume eggs.InodeID, role, name string) ([]byte, error) {
	_, text, err := issue(ctx, c, client.KeyRequest{Volume: volume, Role: role, Name: name, NoFile: true})
	return text, rpc.Fail("IssueVolumeKey", volume, name, err)
}

func issue(ctx context.Context, c *client.Client, r client.KeyRequest) (client.KeyInfo, []byte, error) {
	if !r.Volume.IsDir() || r.Volume == eggs.Root {
		return client.KeyInfo{}, nil, eggs.E("", eggs.NotExist, "there is no such volume")
	}
	return c.IssueKey(ctx, r)
}

// Renew takes the content of a restricted key's file. If the cluster key that signed it is being replaced, it
// returns the renewed content, and otherwise nil. A client renews its own key file without this.
func Renew(ctx context.Context, c *client.Client, text []byte) ([]byte, error) {
	key, err := auth.ParseKey(text)
	if err != nil {
		return nil, rpc.Fail("RenewKey", 0, "", err)
	}
	renewed, err := c.Connection().RPC.Renewed(ctx, key)
	if renewed == nil {
		return nil, rpc.Fail("RenewKey", 0, key.Holder().Name, err)
	}
	return renewed.Text(), nil
}

func putKey(ctx context.Context, c *client.Client, put *wire.PutKey) error {
	_, err := c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_PutKey{PutKey: put}})
	return err
}

func listKeys(ctx context.Context, c *client.Client) ([]*wire.KeyFact, error) {
	a, err := c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_ListKeys{ListKeys: &wire.ListKeys{}}})
	return a.GetKeys(), err
}

// List returns the restricted keys, including revoked ones.
func List(ctx context.Context, c *client.Client) ([]client.KeyInfo, error) {
	keys, err := listKeys(ctx, c)
	if err != nil {
		return nil, rpc.Fail("Keys", 0, "", err)
	}
	all, bySigner := make([]client.KeyInfo, len(keys)), map[string]client.KeyState{}
	for i, k := range keys {
		if k.Revoked != 0 {
			all[i] = client.KeyInfoOf(k, client.KeyRevoked)
			continue
		}
		if bySigner[k.Signer] == "" {
			bySigner[k.Signer] = signerState(ctx, c, k.Signer)
		}
		all[i] = client.KeyInfoOf(k, bySigner[k.Signer])
	}
	return all, nil
}

// signerState returns the state of the keys whose certificates the cluster key with that id has signed.
func signerState(ctx context.Context, c *client.Client, signer string) client.KeyState {
	own, signs := c.Connection().Key, c.Routes().GetKey() // signs is "" in the first phase of a rotation
	if own == nil {
		return client.KeyUnknown
	}
	if signer == "" && own.Old() == "" { // no rotation has ended a key, so there was only one
		signer = own.ID()
	}
	key := own.Only(signer)
	switch {
	case signer == "", key == nil && signs == "":
		return client.KeyUnknown
	case signer == signs, signs == "":
		return client.KeyValid
	case key == nil:
		return client.KeyExpired
	}
	// The key file has the signer, but it may be a copy from before the rotation was finished.
	for _, n := range c.Routes().GetNodes() {
		switch accepted, err := acceptsKey(ctx, c, eggs.NodeID(n.Id), key); {
		case accepted:
			return client.KeyExpiring
		case err == nil:
			return client.KeyExpired
		}
	}
	return client.KeyUnknown
}

// Revoke permanently revokes a key, given by name or id, and closes its connections. Kind NotExist if no valid key
// matches.
func Revoke(ctx context.Context, c *client.Client, name string) error {
	keys, err := listKeys(ctx, c)
	if err != nil {
		return rpc.Fail("RevokeKey", 0, name, err)
	}
	for _, k := range keys {
		if k.Revoked == 0 && (k.Name == name || auth.KeyID(k.Id).String() == name) {
			return rpc.Fail("RevokeKey", 0, name, putKey(ctx, c, &wire.PutKey{Key: k, Revoke: true}))
		}
	}
	return rpc.Fail("RevokeKey", 0, name, eggs.E("", eggs.NotExist, "no valid key has this name"))
}

// Names returns the names of the keys whose actors the client may see. It fails if the cluster stores none.
func Names(ctx context.Context, c *client.Client) (map[uint64]string, error) {
	if own := c.Connection().Key.Holder(); own.Key != 0 {
		return map[uint64]string{uint64(own.Key): own.Name}, nil
	}
	keys, err := listKeys(ctx, c)
	names := map[uint64]string{}
	for _, k := range keys {
		names[k.Id] = k.Name
	}
	return names, rpc.Fail("ActorKeys", 0, "", err)
}
