package auth

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"

	"eggsfs/eggs"
)

const (
	limitedMagic = "eggsfs-client-1"
	limitedForm  = limitedMagic + " ID ROLE NAME CERTIFICATE PRIVATE AUTHORITIES"
)

// limited is a restricted key: a certificate that the cluster's key has signed. It can prove
// who it is, and check who a node is. It can't sign anything.
type limited struct {
	who         Identity
	leaf        *leaf
	authorities []*x509.Certificate // of nodes; first the one that signed
}

// IssueIn makes a restricted key that is confined to a volume, unless that is 0. k must be the cluster's key.
func (k *Key) IssueIn(volume eggs.InodeID, role Role, name string) (*Key, error) {
	if err := checkVolume(volume); err != nil && volume != 0 {
		return nil, err
	}
	r := k.now.Load()
	if r.limited != nil {
		return nil, eggs.E("auth.Issue", eggs.Permission, "only the cluster's own key makes others, and this is "+
			r.limited.who.String())
	}
	if _, err := ParseRole(role.String()); err != nil {
		return nil, err
	}
	if err := CheckName(name); err != nil {
		return nil, err
	}
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, &eggs.Error{Op: "auth.Issue", Kind: eggs.IO, Err: err}
	}
	ca := r.secrets[0].ca
	l, err := ca.sign(Identity{Role: role, Name: name, Volume: volume}, private)
	if err != nil {
		return nil, err
	}
	return limitedOf(l, []*x509.Certificate{ca.cert})
}

func limitedOf(l *leaf, authorities []*x509.Certificate) (*Key, error) {
	who, err := holderOf(l.cert.Leaf)
	if err != nil {
		return nil, err
	}
	return keyOf(nil, nil, &limited{who: who, leaf: l, authorities: authorities}), nil
}

// Holder returns whom the key is for. The cluster's own is for operators.
func (k *Key) Holder() Identity {
	if l := k.now.Load().limited; l != nil {
		return l.who
	}
	return Identity{}
}

// text is the content of its key file.
func (l *limited) text() []byte {
	what := "all files"
	if l.who.Role == Client {
		what = "and change all files"
	}
	if l.who.Volume != 0 {
		what += " of one volume"
	}
	b64 := base64.StdEncoding.EncodeToString
	private := l.leaf.cert.PrivateKey.(ed25519.PrivateKey)
	var authorities []byte
	for _, a := range l.authorities {
		authorities = append(authorities, a.Raw...)
	}
	return fmt.Appendf(nil, "# EggsFS key %q of role %s. Whoever can read this can read %s.\n%s %s %s %s %s %s %s\n",
		l.who.Name, l.who.Role, what, limitedMagic, l.who.Key, l.who.scope(), l.who.Name,
		b64(l.leaf.cert.Certificate[0]), b64(private.Seed()), b64(authorities))
}

// parseLimited reads the fields of a line. It returns a description of what is wrong.
func parseLimited(f []string) (*Key, string) {
	const damaged = "the key is cut or damaged"
	if len(f) != 7 {
		return nil, "not of the form \"" + limitedForm + "\""
	}
	var parts [3][]byte
	for i := range parts {
		b, err := base64.StdEncoding.DecodeString(f[4+i])
		if err != nil {
			return nil, damaged
		}
		parts[i] = b
	}
	cert, err := x509.ParseCertificate(parts[0])
	if err != nil || len(parts[1]) != ed25519.SeedSize {
		return nil, damaged
	}
	authorities, err := x509.ParseCertificates(parts[2])
	if err != nil || len(authorities) == 0 || cert.CheckSignatureFrom(authorities[0]) != nil {
		return nil, damaged
	}
	private := ed25519.NewKeyFromSeed(parts[1])
	if public, ok := cert.PublicKey.(ed25519.PublicKey); !ok || !public.Equal(private.Public()) {
		return nil, damaged
	}
	k, err := limitedOf(newLeaf(tls.Certificate{
		Certificate: [][]byte{cert.Raw}, PrivateKey: private, Leaf: cert,
	}), authorities)
	if err != nil {
		return nil, err.Error()
	}
	if who := k.Holder(); who.Key.String() != f[1] || who.scope() != f[2] || who.Name != f[3] {
		return nil, "the certificate is that of " + who.String() + ", key " + who.Key.String()
	}
	return k, ""
}
