package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/bulk"
)

// DialTLS connects and makes the TLS handshake within ctx. It fails with Kind Unavailable when there is no answer,
// and with Permission when either side refuses the other's key.
func DialTLS(ctx context.Context, network Network, addr string, cfg *tls.Config) (net.Conn, error) {
	fail := func(kind eggs.Kind, err error) (net.Conn, error) {
		return nil, &eggs.Error{Op: "wire.DialTLS", Name: addr, Kind: kind, Err: err}
	}
	raw, err := network.Dial(ctx, addr)
	if err != nil {
		return fail(eggs.Unavailable, err)
	}
	defer markHandshake(ctx, raw)()
	conn := tls.Client(&counted{Conn: &bulk.Conn{Conn: raw}}, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		go hangUpSlowly(raw)
		err = explainTLS(err)
		if eggs.KindOf(err) != eggs.Other {
			return fail(eggs.Other, err)
		}
		return fail(eggs.Unavailable, err)
	}
	return conn, nil
}

// hangUpSlowly closes a connection after the peer could read the alert that says why. Closing at once could discard it.
func hangUpSlowly(raw net.Conn) {
	if t, ok := raw.(*net.TCPConn); ok {
		t.CloseWrite()
		t.SetReadDeadline(time.Now().Add(lingerTime))
		io.CopyN(io.Discard, t, MaxHello)
	}
	raw.Close()
}

// explainTLS explains a failed handshake. The peer refuses with an alert, which has a number and no text. Other
// errors stay as they are.
func explainTLS(err error) error {
	var op *net.OpError
	var record tls.RecordHeaderError
	switch {
	case err == nil || broken(err):
		return err
	case errors.As(err, &record):
		return eggs.E("tls", eggs.Invalid, "the other side does not speak TLS")
	case errors.As(err, &op) && op.Op == "remote error":
		text := op.Err.Error()
		if strings.Contains(text, "no application protocol") {
			return eggs.E("tls", eggs.Version, "the peer does not serve this protocol")
		}
		return eggs.E("tls", eggs.Permission, "the peer refuses this side's key: "+
			"not the key of this cluster ("+text+")")
	}
	return err
}
