package wire

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// raw connects to the rig with its key and without the protocol.
func (r *rig) raw(alpn string) net.Conn {
	r.t.Helper()
	tc, err := r.key.ClientTLS(auth.Identity{}, alpn)
	require.NoError(r.t, err)
	conn, err := DialTLS(context.Background(), Machine, r.l.Addr().String(), tc)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { conn.Close() })
	return conn
}

// frame is a frame with any header.
func frame(n uint32, kind byte, body string) []byte {
	b := binary.LittleEndian.AppendUint32(nil, n)
	b = append(b, kind, 0)
	b = binary.LittleEndian.AppendUint16(b, uint16(MethodPing))
	b = binary.LittleEndian.AppendUint64(b, 1)
	return append(b, body...)
}

// Whatever breaks the rules gets an error that says so, and the connection is closed.
func TestBadInputIsRefusedWithReason(t *testing.T) {
	hello, err := appendFrame(nil, header{kind: frameHello}, nil, NewHello(testCluster, 0, "bad"))
	require.NoError(t, err)
	rows := []struct {
		name  string
		hello bool
		bytes []byte
		kind  eggs.Kind
		words string
	}{
		{"text instead of a hello", false, []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), eggs.TooLarge, "limit"},
		{"zeros instead of a hello", false, make([]byte, 64), eggs.Invalid, "not EggsFS's protocol"},
		{"a request instead of a hello", false, frame(12, byte(frameRequest), ""), eggs.Invalid, "a hello was wanted"},
		{"a hello that is none", false, frame(12+3, byte(frameHello), "\xff\xff\xff"), eggs.Invalid, ""},
		{"a huge hello", false, frame(1<<20, byte(frameHello), ""), eggs.TooLarge, "4096"},
		{"an oversized frame", true, frame(MaxBody+13, byte(frameRequest), ""), eggs.TooLarge, "16777216"},
		{"the most a length can say", true, frame(1<<32-1, byte(frameRequest), ""), eggs.TooLarge, "16777216"},
		{"an unknown type", true, frame(12, 99, ""), eggs.Invalid, "type 99"},
		{"an answer to the server", true, frame(12, byte(frameReply), ""), eggs.Invalid, "type 3"},
		{"a second hello", true, frame(12, byte(frameHello), ""), eggs.Invalid, "type 1"},
		{"a credit of no number", true, frame(14, byte(frameCredit), "ab"), eggs.Invalid, "4 bytes"},
		{"a long cancel", true, frame(12+MaxHello+1, byte(frameCancel), ""), eggs.TooLarge, "type 5"},
		{"call ids that repeat", true, append(frame(12, byte(frameRequest), ""),
			frame(12, byte(frameRequest), "")...), eggs.Invalid, "twice"},
	}
	r := newRig(t, ServerConfig{})
	var all sync.WaitGroup // each lingers a while
	for _, row := range rows {
		conn := r.raw(ALPNRPC)
		all.Go(func() {
			if row.hello {
				conn.Write(hello)
			}
			conn.Write(row.bytes)
			got := lastWord(t, conn)
			if eggs.KindOf(got) != row.kind || !strings.Contains(got.Error(), row.words) {
				t.Errorf("%s: %v", row.name, got)
			}
		})
	}
	all.Wait()
	if err := r.dial().Call(context.Background(), MethodPing, &Ping{}, &Pong{}); err != nil {
		t.Error("an honest peer afterwards:", err)
	}
}

// lastWord reads until the peer closes and returns the refusal it gave.
func lastWord(t *testing.T, conn net.Conn) error {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(30 * time.Second))
	r := newFrameReader(conn)
	var last error = errors.New("no word")
	for {
		h, err := r.next(MaxBody)
		if err != nil {
			if isTimeout(err) {
				t.Error("the connection stays open")
			}
			return last
		}
		b, err := r.take(h.size)
		if err != nil {
			return last
		}
		switch h.kind {
		case frameHello:
			m := &Hello{}
			if err := m.UnmarshalVT(*b); err != nil {
				t.Error(err)
			}
			if m.Error != nil {
				last = m.Error.AsError()
			}
		case frameGoodbye:
			last = goodbyeError(*b)
		}
	}
}

// An unknown method is a newer peer's, not an attack: other calls of the connection go on.
func TestUnknownMethodIsRefusedAlone(t *testing.T) {
	r := newRig(t, ServerConfig{})
	c := r.dial()
	err := c.Call(context.Background(), 4711, &Ping{}, &Pong{})
	if !errors.Is(err, eggs.Unsupported) || !strings.Contains(err.Error(), "4711") {
		t.Error(err)
	}
	if err := c.Call(context.Background(), MethodPing, &Ping{}, &Pong{}); err != nil {
		t.Error(err)
	}
}

// A message beyond the limit is refused by its sender, in both directions, and costs no connection.
func TestOversizedMessages(t *testing.T) {
	r := newRig(t, ServerConfig{})
	big := strings.Repeat("x", MaxBody)
	r.s.Handle(MethodNodeStatus, func(context.Context, []byte, *Hello) (Message, error) {
		return &NodeStatus{Version: big}, nil
	})
	c := r.dial()
	ctx := context.Background()
	wantKind(t, "a request", c.Call(ctx, MethodPing, &Event{Text: big}, &Pong{}), eggs.TooLarge)
	wantKind(t, "an answer", c.Call(ctx, MethodNodeStatus, &GetNodeStatus{}, &NodeStatus{}), eggs.TooLarge)
	if err := c.Call(ctx, MethodPing, &Ping{}, &Pong{}); err != nil {
		t.Error(err)
	}
}

// Peers that do not belong together find out at the first frame, both of them, with the reason.
func TestHelloRefusals(t *testing.T) {
	r := newRig(t, ServerConfig{Admit: func(_ net.Conn, h *Hello) error {
		if h.Node == 0xBAD {
			return eggs.E("node.Admit", eggs.Permission, "the certificate is another's")
		}
		return nil
	}})
	rows := []struct {
		name   string
		change func(*DialConfig)
		kind   eggs.Kind
		words  string
	}{
		{"a newer protocol", func(d *DialConfig) { d.Hello.MinVersion, d.Hello.MaxVersion = 97, 99 }, eggs.Version, "needs a newer release"},
		{"an older protocol", func(d *DialConfig) { d.Hello.MinVersion, d.Hello.MaxVersion = 0, 0 }, eggs.Version, "needs " + ReleaseOf(MinVersion)},
		{"another cluster", func(d *DialConfig) { d.Hello.Cluster = 0xC2 }, eggs.WrongCluster, "00000000000000c2"},
		{"another cluster was meant", func(d *DialConfig) { d.Hello.Cluster, d.WantCluster = 0, 0xC2 }, eggs.WrongCluster, "was meant"},
		{"another node was meant", func(d *DialConfig) { d.WantNode = 0xB7 }, eggs.WrongCluster, "00000000000000b7"},
		{"not who the certificate says", func(d *DialConfig) { d.Hello.Node = 0xBAD }, eggs.Permission, "another's"},
	}
	for _, row := range rows {
		d := r.config()
		row.change(&d)
		_, err := Dial(context.Background(), d)
		if eggs.KindOf(err) != row.kind || !strings.Contains(err.Error(), row.words) {
			t.Errorf("%s: %v", row.name, err)
		}
	}
	d := r.config()
	d.Hello.Cluster = 0 // does not know yet: how a node joins
	c, err := Dial(context.Background(), d)
	require.NoError(t, err)
	c.Close()
}

// Nobody there is Unavailable, at once; a silent peer is, after a while.
func TestDialNobody(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRigOn(t, inMemory(), ServerConfig{})
		d := r.config()
		l, err := r.net.Listen("127.0.0.1:0")
		require.NoError(t, err)
		d.Addr = l.Addr().String()
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		_, err = Dial(ctx, d)
		wantKind(t, "a silent peer", err, eggs.Unavailable)
		l.Close()
		_, err = Dial(context.Background(), d)
		wantKind(t, "nobody", err, eggs.Unavailable)
	})
}

// logLines keeps what was logged.
type logLines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// port is a listener for its own tests.
func port(t *testing.T, network Network, plain bool) (*Listener, *auth.Key, *logLines) {
	t.Helper()
	key, err := auth.NewKey()
	require.NoError(t, err)
	tc, err := key.ServerTLS(auth.Identity{Node: testNode}, ALPNRPC, ALPNBlock, ALPNRaft)
	require.NoError(t, err)
	lines := &logLines{}
	l, err := Listen(network, "127.0.0.1:0", tc, plain, slog.New(slog.NewTextHandler(lines, nil)))
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l, key, lines
}

func hangUp(t *testing.T, conn net.Conn) string {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(30 * time.Second))
	b, err := io.ReadAll(conn)
	if isTimeout(err) {
		t.Error("the connection stays open")
	}
	return string(b)
}

// A browser, a port scanner, or a plain block client where that is not allowed gets a line that names the port; the log
// has one line about it, not one a connection.
func TestOtherProtocolsAtThePort(t *testing.T) {
	l, _, lines := port(t, Machine, false)
	for _, s := range []string{"GET / HTTP/1.1\r\n\r\n", "\x00\x01\x02", "EGGS", "EGGSBLK2", PlainBlockMagic} {
		conn, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		conn.Write([]byte(s))
		conn.(*net.TCPConn).CloseWrite()
		if got := hangUp(t, conn); s != "EGGS" && got != wrongPort {
			t.Errorf("%q: was told %q", s, got)
		}
		conn.Close()
	}
	logged := func() int { return strings.Count(lines.String(), "closed a connection") }
	wait.Until(t, "a line in the log", func() bool { return logged() > 0 })
	if n := logged(); n != 1 {
		t.Errorf("%d lines in the log:\n%s", n, lines)
	}
}

// Plain block connections reach the block server as raw TCP behind the magic, and TLS ones by ALPN.
func TestBlockConnections(t *testing.T) {
	l, key, _ := port(t, Machine, true)
	accept := l.ALPN(ALPNBlock)
	plain, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer plain.Close()
	for _, part := range []string{"EGG", "SBLK1", "hello"} { // however it is cut
		plain.Write([]byte(part))
		time.Sleep(10 * time.Millisecond)
	}
	got, err := accept.Accept()
	require.NoError(t, err)
	defer got.Close()
	b := make([]byte, 5)
	io.ReadFull(got, b)
	if _, ok := got.(*net.TCPConn); !ok || string(b) != "hello" {
		t.Errorf("a %T that says %q", got, b)
	}
	tc, _ := key.ClientTLS(auth.Identity{Node: 0xB1}, ALPNBlock)
	conn, err := DialTLS(context.Background(), Machine, l.Addr().String(), tc)
	require.NoError(t, err)
	defer conn.Close()
	if got, err = accept.Accept(); err != nil {
		t.Fatal(err)
	}
	defer got.Close()
	id, err := auth.PeerOf(got.(*tls.Conn).ConnectionState())
	if err != nil || id.Node != 0xB1 {
		t.Errorf("the peer is %v, %v", id, err)
	}
}

// A wrong key and a wrong protocol are explained in the error on both ends.
func TestWrongKeyAndProtocolAtThePort(t *testing.T) {
	l, key, lines := port(t, Machine, false)
	other, _ := auth.NewKey()
	for _, row := range []struct {
		name  string
		key   *auth.Key
		alpn  string
		kind  eggs.Kind
		words string
	}{
		{"a wrong key", other, ALPNRPC, eggs.Permission, auth.NotThisKey},
		{"a protocol that is not served", key, ALPNGossip, eggs.Version, "does not serve"},
	} {
		tc, _ := row.key.ClientTLS(auth.Identity{}, row.alpn)
		_, err := DialTLS(context.Background(), Machine, l.Addr().String(), tc)
		if eggs.KindOf(err) != row.kind || !strings.Contains(err.Error(), row.words) {
			t.Errorf("%s: %v", row.name, err)
		}
	}
	wait.Until(t, "the server logs why", func() bool { return strings.Contains(lines.String(), auth.NotThisKey) })
}

// Silent connections cannot keep out others, and are closed in the end.
func TestSilentConnectionsAreEvicted(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := inMemory()
		l, key, _ := port(t, network, false)
		l.mu.Lock()
		l.maxUnidentified, l.greetTime = 8, 700*time.Millisecond
		l.mu.Unlock()
		go func() {
			for {
				if _, err := l.ALPN(ALPNRPC).Accept(); err != nil {
					return
				}
			}
		}()
		var slow []net.Conn
		for range 20 {
			conn, err := network.Dial(t.Context(), l.Addr().String())
			require.NoError(t, err)
			defer conn.Close()
			slow = append(slow, conn)
		}
		tc, _ := key.ClientTLS(auth.Identity{}, ALPNRPC)
		conn, err := DialTLS(context.Background(), network, l.Addr().String(), tc)
		if err != nil {
			t.Fatal("an honest peer is kept out:", err)
		}
		conn.Close()
		for _, c := range slow {
			hangUp(t, c)
		}
	})
}

// A port in use is an error of Kind InUse.
func TestListenInUse(t *testing.T) {
	l, _, _ := port(t, Machine, false)
	_, err := Listen(Machine, l.Addr().String(), nil, false, nil)
	wantKind(t, "the port is taken", err, eggs.InUse)
	_, err = Listen(Machine, "192.0.2.77:1", nil, false, nil)
	wantKind(t, "not an address of this machine", err, eggs.Invalid)
}

// TestPlainBlocksRefused: the client took the node's refusal for a header of 1.9 GB.
func TestPlainBlocksRefused(t *testing.T) {
	err := ReadBlockFrame(strings.NewReader(wrongPort), &BlockReply{})
	if err == nil || !strings.Contains(err.Error(), "--block-tls on") {
		t.Errorf("got %v", err)
	}
}
