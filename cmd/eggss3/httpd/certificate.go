package httpd

import (
	"crypto/tls"
	"fmt"
	"sync/atomic"

	"eggsfs/cmd/eggss3/smallfile"
)

// Certificate is a TLS certificate in PEM files, which may be renewed while the server runs.
type Certificate struct {
	File, KeyFile string

	loaded atomic.Pointer[tls.Certificate]
}

// Load reads the files. After an error, the previous certificate stays in use.
func (c *Certificate) Load() error {
	pair, err := LoadKeyPair(c.File, c.KeyFile)
	if err != nil {
		return fmt.Errorf("load the certificate %s: %w", c.File, err)
	}
	c.loaded.Store(&pair)
	return nil
}

// LoadKeyPair is tls.LoadX509KeyPair with a limit on the size of the files.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := smallfile.Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := smallfile.Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

func (c *Certificate) config() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.loaded.Load(), nil },
	}
}
