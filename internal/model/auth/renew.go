package auth

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"

	"eggsfs/eggs"
)

// A restricted key is a certificate. When the cluster's key is replaced the new one signs that again, for the same
// private key, so that its holder stays who it is.

// Signs returns the id of the key by which all nodes can sign certificates that they all accept, or "" while there is
// none.
func (k *Key) Signs() string {
	if p, err := k.Phase(); err != nil || p == Accepting {
		return ""
	}
	return k.ID()
}

// Outdated returns the certificate of a restricted key that another key has signed than the one with that id. It
// returns nil otherwise.
func (k *Key) Outdated(signs string) []byte {
	r := k.now.Load()
	if r.limited == nil || signs == "" || signs == r.clusterKey() {
		return nil
	}
	return r.limited.leaf.cert.Certificate[0]
}

// Renew signs the certificate of a restricted key again. It returns whose that is, the certificate, and the one of
// the authority. Certificates are no secret, so anybody may ask.
func (k *Key) Renew(old []byte) (who Identity, cert, authority []byte, err error) {
	r := k.now.Load()
	parsed, err := x509.ParseCertificate(old)
	if err != nil {
		return who, nil, nil, &eggs.Error{Op: "auth.Renew", Kind: eggs.Invalid, Err: err}
	}
	if err := r.verifyCert(parsed, x509.ExtKeyUsageClientAuth); err != nil {
		return who, nil, nil, err
	}
	if who, err = holderOf(parsed); err != nil {
		return who, nil, nil, err
	}
	if who.Role == Operator || r.limited != nil {
		return who, nil, nil, eggs.E("auth.Renew", eggs.Invalid, "only keys with less power are renewed")
	}
	next, err := r.secrets[0].ca.certify(who, parsed.PublicKey)
	if err != nil {
		return who, nil, nil, err
	}
	return who, next.Raw, r.secrets[0].ca.cert.Raw, nil
}

// Renewed returns a restricted key that has another certificate, which Renew made of its own.
func (k *Key) Renewed(cert, authority []byte) (*Key, error) {
	refuse := func(text string) (*Key, error) { return nil, eggs.E("auth.Renewed", eggs.Invalid, text) }
	l := k.now.Load().limited
	if l == nil {
		return refuse("the cluster's own key has no certificate")
	}
	c, err := x509.ParseCertificate(cert)
	if err != nil {
		return refuse(err.Error())
	}
	a, err := x509.ParseCertificate(authority)
	if err != nil {
		return refuse(err.Error())
	}
	private := l.leaf.cert.PrivateKey.(ed25519.PrivateKey)
	if who, err := holderOf(c); err != nil || who != l.who || c.CheckSignatureFrom(a) != nil {
		return refuse("the certificate is not for this key")
	}
	return limitedOf(newLeaf(tls.Certificate{
		Certificate: [][]byte{c.Raw}, PrivateKey: private, Leaf: c,
	}), []*x509.Certificate{a})
}
