// Package wire has everything that crosses a socket or enters a log: the messages (*.proto and the code generated from
// them), the RPC that carries them, the frames of the block protocol, and the one TCP listener of a node.
//
// It does not know what a message means, has no key and retries nothing.
//
// # The port
//
// A node listens on one TCP port. A connection that begins like TLS gets a TLS handshake, and its ALPN protocol says
// which package serves it. One that begins with PlainBlockMagic goes to the block server without TLS, where that is
// allowed. Any other gets a line of text that says what this port is, and is closed.
//
// # RPC frames
//
// Numbers are little-endian.
//
//	0   u32  n, bytes that follow this field: 12 + body, at most 12 + MaxBody
//	4   u8   type
//	5   u8   flags: 1 = the body begins with a u32, milliseconds until the deadline
//	6   u16  method
//	8   u64  call id, chosen by the caller, increasing, never used twice on a connection
//	16  …    body
//
//	type 0 void      a request that was taken back before it left; from the listener, a handler's progress
//	     1 hello     body Hello; the first frame each way, the dialer's first
//	     2 request   body is the method's request
//	     3 reply     body is the method's answer
//	     4 failure   body Error; ends a call or a stream
//	     5 cancel    the caller gave up; no answer is wanted
//	     6 item      one message of a stream
//	     7 end       the stream ended well
//	     8 credit    body u32: bytes of items that the caller has taken
//	     9 ping      answered by
//	     10 pong
//	     11 goodbye  body Error: why the sender closes the connection now
//
// After the hellos the dialer calls and the listener answers, in any order,
// with many calls in flight. A side that hears nothing for a while sends a ping, and
// closes the connection if the peer stays silent. It answers a frame that breaks these
// rules with a goodbye that says why, and closes the connection. The items of a stream that
// the caller has not taken yet have at most StreamWindow bytes, or there is only one.
//
// # Slow links
//
// A peer is not silent while its bytes arrive, or while a ping waits behind bytes that move. It also gets four round
// trips to recover a lost packet. A call makes progress while its request or reply moves or waits behind others that
// move, and when its handler makes progress. Pings are no progress. The timeouts of EggsFS's clients restart with
// progress, and reach the handler as a cancel frame. The deadline of a context is fixed, and is sent with the request.
//
// # Outcomes of a call
//
// The system promises to tell "not done" from "unknown", so this is exact here. A request counts as sent as soon as
// its first byte may have been given to the socket. A call without an answer fails with Kind Indeterminate if its
// request counts as sent. Otherwise it fails with Unavailable when the connection is lost, and with Canceled or
// Timeout when its context ends. A server that is closing, or has too much to do, refuses a request before the
// handler runs, with Unavailable or Busy. A full server closes idle connections with a goodbye of Kind Busy. It runs no
// handler for them afterwards, so the calls that cross this goodbye fail with Unavailable.
//
// # Block frames
//
//	u32 n, at most MaxBlockFrame; n bytes of BlockRequest or BlockReply
//
// followed by raw bytes where block.proto says so. One request at a time.
package wire
