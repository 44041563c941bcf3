package client

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
)

// KeyFileInfo describes a key file. It holds no secret.
type KeyFileInfo struct {
	Path     string
	ID       string // of the key; during a rotation, of the new one
	Role     string // client or reader; "" for the cluster's own key
	Name     string // of a key with a role
	Rotating bool   // the file still accepts the key that is being replaced

	Volume eggs.InodeID // to which the key is confined; 0: none
}

// ReadKeyFile describes the key file at path, or for "" the one that FindKeyFile names. Kinds: NotExist, Permission
// and Corrupt.
func ReadKeyFile(path string) (KeyFileInfo, error) {
	if path == "" {
		path = FindKeyFile()
	}
	info := KeyFileInfo{Path: path}
	key, err := auth.LoadKey(path)
	if err != nil {
		return info, err
	}
	info.ID, info.Rotating = key.Young(), key.Only(key.Old()) != nil
	if who := key.Holder(); who.Role != auth.Operator {
		info.Role, info.Name, info.Volume = who.Role.String(), who.Name, who.Volume
	}
	return info, nil
}

// renewKey renews the certificate in the client's key file, if it has one.
func (c *Client) renewKey() {
	if c.keyFile != nil {
		c.rpc.RenewKey(c.keyFile)
	}
}

// HasReaderKey reports whether the client has a key that can change nothing.
func (c *Client) HasReaderKey() bool {
	return c.o.Key != nil && c.o.Key.Holder().Role == auth.Reader
}
