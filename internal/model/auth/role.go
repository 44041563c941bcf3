package auth

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"fmt"

	"eggsfs/eggs"
)

// Role says what the holder of a key may do. Each role may do all that the ones after it may.
type Role uint8

// The roles. Whoever has the cluster's own key is an operator.
const (
	Operator Role = iota // everything
	Client               // uses files, as a mount does
	Reader               // reads files
)

// maxName is the longest name of a key, in bytes: it travels in every handshake.
const maxName = 64

// String is the role's name in a key file.
func (r Role) String() string {
	switch r {
	case Operator:
		return "operator"
	case Client:
		return "client"
	case Reader:
		return "reader"
	}
	return fmt.Sprintf("role %d", uint8(r))
}

// ParseRole reads the name of a role for which keys can be made.
func ParseRole(s string) (Role, error) {
	for _, r := range []Role{Client, Reader} {
		if s == r.String() {
			return r, nil
		}
	}
	return 0, eggs.E("auth.Role", eggs.Invalid, fmt.Sprintf("%q is no role of a key: client or reader", s))
}

// KeyID names a restricted key.
type KeyID uint64

// String returns 16 hexadecimal digits.
func (id KeyID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// keyID derives the id from the key that a certificate is about, so that nobody can choose it.
func keyID(cert *x509.Certificate) KeyID {
	public, _ := cert.PublicKey.(ed25519.PublicKey)
	sum := sha256.Sum256(public)
	return KeyID(binary.BigEndian.Uint64(sum[:]))
}

// CheckName refuses names of keys that a shell or a URL would have to quote.
func CheckName(name string) error {
	ok := name != "" && len(name) <= maxName && name[0] != '-' && name[0] != '.'
	for _, c := range []byte(name) {
		ok = ok && (c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
			c == '-' || c == '_' || c == '.')
	}
	if !ok {
		return eggs.E("auth.Name", eggs.Invalid, fmt.Sprintf(
			"a key's name has 1 to %d letters, digits, dots, dashes or underscores: %q has not", maxName, name))
	}
	return nil
}
