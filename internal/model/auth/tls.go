package auth

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
)

// NotThisKey is what both ends of a connection say when their keys differ.
const NotThisKey = "not the key of this cluster"

const (
	uriScheme = "eggs"
	caName    = "EggsFS key " // followed by the key's id: it names the peer's key in an error
)

// Every certificate is valid for as long as X.509 can say.
var (
	notBefore = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	notAfter  = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// authority is the certificate authority that a key determines.
type authority struct {
	private ed25519.PrivateKey
	cert    *x509.Certificate
}

func newAuthority(seed []byte, id string) (*authority, error) {
	private := ed25519.NewKeyFromSeed(seed)
	t := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: caName + id},
		NotBefore:             notBefore,
		NotAfter:              notAfter,
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, private.Public(), private)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &authority{private: private, cert: cert}, err
}

// leaf is a certificate of this process, and its sessions with servers.
type leaf struct {
	cert     tls.Certificate
	sessions tls.ClientSessionCache
}

// maxSessions bounds the remembered TLS sessions of one identity, by address:
// two a node of a cluster of 128, so that a redial costs no signatures.
const maxSessions = 256

func newLeaf(cert tls.Certificate) *leaf {
	return &leaf{cert: cert, sessions: tls.NewLRUClientSessionCache(maxSessions)}
}

// leafOf is what a certificate says: the identity, and the key that vouches for it.
type leafOf struct {
	id  Identity
	key string
}

// leafFor mints the certificate of an identity, once a process. A limited key has one already.
func (r *ring) leafFor(id Identity, by *secret) (*leaf, error) {
	if r.limited != nil {
		if id != (Identity{}) {
			return nil, eggs.E("auth.TLS", eggs.Permission, "a node needs the cluster's own key, and this is "+
				r.limited.who.String())
		}
		return r.limited.leaf, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.leaves[leafOf{id, by.id}]; l != nil {
		return l, nil
	}
	_, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, &eggs.Error{Op: "auth.TLS", Kind: eggs.IO, Err: err}
	}
	l, err := by.ca.sign(id, private)
	if err == nil {
		r.leaves[leafOf{id, by.id}] = l
	}
	return l, err
}

// sign makes the certificate of an identity, whose private key that is.
func (ca *authority) sign(id Identity, private ed25519.PrivateKey) (*leaf, error) {
	cert, err := ca.certify(id, private.Public())
	if err != nil {
		return nil, err
	}
	return newLeaf(tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: private, Leaf: cert}), nil
}

func (ca *authority) certify(id Identity, public crypto.PublicKey) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 126))
	if err != nil {
		return nil, &eggs.Error{Op: "auth.TLS", Kind: eggs.IO, Err: err}
	}
	t := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: id.String()},
		NotBefore:    notBefore,
		NotAfter:     notAfter,
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs:         []*url.URL{uriOf(id)},
	}
	if id.Node != 0 {
		t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	der, err := x509.CreateCertificate(rand.Reader, t, ca.cert, public, ca.private)
	if err != nil {
		return nil, &eggs.Error{Op: "auth.TLS", Kind: eggs.Invalid, Err: err}
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, &eggs.Error{Op: "auth.TLS", Kind: eggs.Invalid, Err: err}
	}
	return parsed, nil
}

// clusterKey is the id of the cluster's own key.
func (r *ring) clusterKey() string {
	if r.limited != nil {
		return strings.TrimPrefix(r.limited.authorities[0].Subject.CommonName, caName)
	}
	return r.secrets[0].id
}

// current is the key that signs, nil in a limited key.
func (r *ring) current() *secret {
	if r.limited != nil {
		return nil
	}
	return r.secrets[0]
}

// config is what both sides of every connection have in common.
func (r *ring) config(l *leaf, usage x509.ExtKeyUsage) *tls.Config {
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{l.cert},
		// The plain curve: a connection lives for hours, yet hundreds are made when a node
		// starts, and the hybrid one costs a third more CPU a handshake. P-256 is for machines in FIPS mode, which
		// have no other.
		CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256},
		// Blocks and log entries are long: full records from the first byte.
		DynamicRecordSizingDisabled: true,
		// Called for each handshake, resumed ones too; it takes the place of the
		// standard check of a host name, which nodes do not have.
		VerifyConnection: func(cs tls.ConnectionState) error { return r.verify(cs, usage) },
	}
}

// wantsKey begins the protocol by which a client says which key's certificate it wants to see. The key's id follows.
// Nodes never choose that protocol.
const wantsKey = "eggs-key/"

// shown is the key whose certificate a node shows to a client that offers some protocols. Programs from before there
// was wantsKey may know the old key only, for as long as there is one.
func (r *ring) shown(offered []string) *secret {
	for _, s := range r.secrets {
		if slices.Contains(offered, wantsKey+s.id) {
			return s
		}
	}
	for _, s := range r.secrets {
		if has(r.old, s.id) {
			return s
		}
	}
	return r.current()
}

// ServerTLS returns the configuration of a node's listener for some protocols. It follows Replace.
func (k *Key) ServerTLS(id Identity, alpn ...string) (*tls.Config, error) {
	if id.Node == 0 {
		return nil, eggs.E("auth.ServerTLS", eggs.Invalid, "only a node serves")
	}
	first := k.now.Load()
	c, err := first.serverTLS(id, alpn, nil)
	if err != nil {
		return nil, err
	}
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		r := k.now.Load()
		if r == first && len(r.secrets) == 1 {
			return nil, nil // as it is
		}
		return r.serverTLS(id, alpn, hello.SupportedProtos)
	}
	return c, nil
}

func (r *ring) serverTLS(id Identity, alpn, offered []string) (*tls.Config, error) {
	l, err := r.leafFor(id, r.shown(offered))
	if err != nil {
		return nil, err
	}
	c := r.config(l, x509.ExtKeyUsageClientAuth)
	c.NextProtos = alpn
	c.ClientAuth = tls.RequireAnyClientCert // VerifyConnection checks it
	return c, nil
}

// ClientTLS returns the configuration for dialing a node with one protocol, as the key is now.
func (k *Key) ClientTLS(id Identity, alpn string) (*tls.Config, error) {
	r := k.now.Load()
	l, err := r.leafFor(id, r.current())
	if err != nil {
		return nil, err
	}
	c := r.config(l, x509.ExtKeyUsageServerAuth)
	c.NextProtos = []string{alpn, wantsKey + r.clusterKey()}
	// VerifyConnection checks the certificate. Without a server name, sessions
	// are remembered by address, which is what tells nodes apart.
	c.InsecureSkipVerify = true
	c.ClientSessionCache = l.sessions
	return c, nil
}

// Accepts reports whether the key that signed the peer's certificate is still accepted, on a connection that was made
// with k.
func (k *Key) Accepts(cs tls.ConnectionState) bool {
	return len(cs.PeerCertificates) > 0 &&
		has(k.now.Load().secrets, strings.TrimPrefix(cs.PeerCertificates[0].Issuer.CommonName, caName))
}

// verify checks the peer's certificate and describes what is wrong with it.
func (r *ring) verify(cs tls.ConnectionState, usage x509.ExtKeyUsage) error {
	if len(cs.PeerCertificates) == 0 {
		return eggs.E("auth.Verify", eggs.Permission, "the peer shows no certificate")
	}
	return r.verifyCert(cs.PeerCertificates[0], usage)
}

func (r *ring) verifyCert(cert *x509.Certificate, usage x509.ExtKeyUsage) error {
	refuse := func(text string) error { return eggs.E("auth.Verify", eggs.Permission, text) }
	_, err := cert.Verify(x509.VerifyOptions{
		Roots:       r.pool,
		KeyUsages:   []x509.ExtKeyUsage{usage},
		CurrentTime: notBefore.AddDate(10, 0, 0), // validity is rotation's matter, not the clock's
	})
	var unknown x509.UnknownAuthorityError
	switch {
	case errors.As(err, &unknown):
		theirs, ok := strings.CutPrefix(cert.Issuer.CommonName, caName)
		if !ok || len(theirs) > 2*8 {
			return refuse("the peer's certificate is from someone else: " + NotThisKey)
		}
		return refuse(fmt.Sprintf("%s: the peer has key %q, this side %s",
			NotThisKey, theirs, r.clusterKey()))
	case err != nil:
		return refuse("the peer's certificate is refused: " + err.Error())
	}
	_, err = holderOf(cert)
	return err
}
