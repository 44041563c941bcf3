package wire

import (
	"context"
	"net"
	"testing"
	"time"

	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// slowClose ends its reader before Close returns, as a real connection may.
type slowClose struct{ net.Conn }

func (c slowClose) Close() error {
	defer time.Sleep(time.Millisecond)
	return c.Conn.Close()
}

// TestPeerLost: a handler can tell a peer that has become silent from one that has closed its connection.
func TestPeerLost(t *testing.T) {
	for _, silent := range []bool{false, true} {
		bubble.Run(t, func(t *testing.T) {
			network := memnet.New(1)
			l, err := network.Host("127.0.0.1").Listen("127.0.0.1:0")
			require.NoError(t, err)
			defer l.Close()
			s := NewServer(ServerConfig{Hello: func() *Hello { return NewHello(testCluster, testNode, "test") }})
			defer s.Close()
			started, lost := make(chan struct{}), make(chan bool, 1)
			s.Handle(MethodPing, func(ctx context.Context, _ []byte, _ *Hello) (Message, error) {
				close(started)
				<-ctx.Done()
				lost <- PeerLost(ctx)
				return nil, ctx.Err()
			})
			go func() {
				if conn, err := l.Accept(); err == nil {
					s.ServeConn(slowClose{conn})
				}
			}()
			c, err := Dial(t.Context(), DialConfig{
				Addr: l.Addr().String(), Hello: NewHello(testCluster, 0, "test"), Dial: network.Host("127.0.0.9").Dial,
			})
			require.NoError(t, err)
			defer c.Close()
			go func() { _ = c.Call(t.Context(), MethodPing, &Ping{}, &Pong{}) }()
			if <-started; silent {
				network.Set("127.0.0.9", "127.0.0.1", memnet.Path{Cut: true})
			} else {
				c.Close()
			}
			if got := <-lost; got != silent {
				t.Errorf("silent: %v, but lost: %v", silent, got)
			}
			time.Sleep(time.Second) // for slowClose
		})
	}
}
