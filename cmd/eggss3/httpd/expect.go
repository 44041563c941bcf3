package httpd

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"reflect"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
)

// fasthttp answers "Expect: 100-continue" and reads the start of the body before it calls the handler. So the
// expectation and the body's length are hidden from it, and the connection answers when the handler first waits for
// the body. A client whose request is refused then need not upload anything.

// hiddenLength is the header that has the body's length meanwhile, and after a space the expectation as it was spelled.
const hiddenLength = "Eggs-Expected-Length"

const continueResponse = "HTTP/1.1 100 Continue\r\n\r\n"

// errNotInvited is the error of draining a body that the client was not asked to send.
var errNotInvited = errors.New("the client still waits for 100 Continue")

// hideExpectation is the server's HeaderReceived hook.
func hideExpectation(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	h.Del(hiddenLength)
	n := h.ContentLength() // -1: in chunks, of which fasthttp reads none ahead
	if expect := string(h.Peek(fasthttp.HeaderExpect)); (n > 0 || n == -1) && strings.EqualFold(expect, "100-continue") {
		h.Del(fasthttp.HeaderExpect)
		h.Set(hiddenLength, strconv.Itoa(n)+" "+expect)
		if n > 0 {
			h.SetContentLength(0)
		}
	}
	return fasthttp.RequestConfig{}
}

// restoreExpectation undoes hideExpectation, and reports whether the request has an expectation.
func restoreExpectation(r *fasthttp.Request) bool {
	h := &r.Header
	length, expect, ok := strings.Cut(string(h.Peek(hiddenLength)), " ")
	if !ok {
		return false
	}
	if n, _ := strconv.Atoi(length); n > 0 {
		h.SetContentLength(n)
		setStreamLength(r.BodyStream(), n)
	}
	h.Del(hiddenLength)
	h.Set(fasthttp.HeaderExpect, expect) // it may be signed
	return true
}

// setStreamLength corrects the length that fasthttp's stream has copied from the header, and has no accessor for. It
// panics if a new version lacks the field, since uploads would then be empty.
func setStreamLength(stream io.Reader, n int) {
	field := reflect.ValueOf(stream).Elem().FieldByName("contentLength")
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().SetInt(int64(n))
}

// continueOnRead makes the next read of a connection send 100 Continue, until the returned function is called.
func continueOnRead(conn net.Conn) (cancel func()) {
	inner := conn
	if secure, ok := conn.(*tls.Conn); ok {
		inner = secure.NetConn()
	}
	c := inner.(*stallConn)
	c.invite = func() error {
		_, err := io.WriteString(conn, continueResponse)
		return err
	}
	return func() { c.invite = nil }
}
