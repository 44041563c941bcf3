package auth

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"eggsfs/eggs"
)

// Identity is who a certificate says its holder is.
type Identity struct {
	Node eggs.NodeID // 0: a client
	Role Role
	Name string // of the key, when that is not the cluster's
	Key  KeyID  // the same

	Volume eggs.InodeID // to which such a key is confined; 0: none
}

// String prints "node 00…", "client" or "the key ci of role reader".
func (id Identity) String() string {
	switch {
	case id.Node != 0:
		return "node " + id.Node.String()
	case id.Volume != 0:
		return "the key " + id.Name + " of role " + id.Role.String() + " in volume " + id.Volume.String()
	case id.Role != Operator:
		return "the key " + id.Name + " of role " + id.Role.String()
	}
	return "client"
}

// PeerOf returns who the other end of a connection is, from its certificate,
// which the handshake has verified.
func PeerOf(cs tls.ConnectionState) (Identity, error) {
	if len(cs.PeerCertificates) == 0 {
		return Identity{}, eggs.E("auth.PeerOf", eggs.Permission, "the peer shows no certificate")
	}
	return holderOf(cs.PeerCertificates[0])
}

// rolePrefix begins the host in the URI of a certificate with a role. Programs from before there were roles refuse it,
// whereas they would give "client" full access.
const rolePrefix = "role-"

func holderOf(cert *x509.Certificate) (id Identity, err error) {
	refuse := func(text string) (Identity, error) {
		return Identity{}, eggs.E("auth.PeerOf", eggs.Permission, text)
	}
	if len(cert.URIs) != 1 || cert.URIs[0].Scheme != uriScheme {
		return refuse("the peer's certificate does not say who it is")
	}
	host, path := cert.URIs[0].Host, strings.TrimPrefix(cert.URIs[0].Path, "/")
	role, limited := strings.CutPrefix(host, rolePrefix)
	switch {
	case host == "client":
	case host == "node":
		if id.Node, err = eggs.ParseNodeID(path); err != nil {
			return refuse("the peer's certificate names no node")
		}
	case limited:
		id.Name, id.Key = path, keyID(cert)
		if id.Role, id.Volume, err = parseScope(role); err != nil || CheckName(path) != nil {
			return refuse("the peer's certificate is for role " + role + ", which is unknown here")
		}
	default:
		return refuse("the peer's certificate is for " + host + ", not a node or a client")
	}
	return id, nil
}

// scope is "ROLE", or "ROLE.VOLUME" with the volume's id in hexadecimal. Programs from before there were volumes refuse
// the latter as an unknown role.
func (id Identity) scope() string {
	if id.Volume == 0 {
		return id.Role.String()
	}
	return fmt.Sprintf("%s.%016x", id.Role, uint64(id.Volume))
}

// parseScope is the reverse of scope.
func parseScope(s string) (role Role, volume eggs.InodeID, err error) {
	name, hex, confined := strings.Cut(s, ".")
	if role, err = ParseRole(name); err != nil || !confined {
		return role, 0, err
	}
	n, err := strconv.ParseUint(hex, 16, 64)
	if err != nil {
		return 0, 0, err
	}
	return role, eggs.InodeID(n), checkVolume(eggs.InodeID(n))
}

func checkVolume(id eggs.InodeID) error {
	if !id.Valid() || !id.IsDir() || id == eggs.Root {
		return eggs.E("auth.Volume", eggs.Invalid, fmt.Sprintf("%v is not the id of a volume", id))
	}
	return nil
}

func uriOf(id Identity) *url.URL {
	u := &url.URL{Scheme: uriScheme, Host: "client"}
	switch {
	case id.Node != 0:
		u.Host, u.Path = "node", "/"+id.Node.String()
	case id.Role != Operator:
		u.Host, u.Path = rolePrefix+id.scope(), "/"+id.Name
	}
	return u
}
