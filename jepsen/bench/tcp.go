package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"sync"
)

// tcpServer is the baseline of a link: files in memory, one connection for each client, and one round trip for each
// request. A request is a line "put|get NAME OFFSET SIZE". The bytes of a put follow it, and one byte answers them.
type tcpServer struct {
	listener net.Listener
	clients  place
	files    sync.Map // []byte by name
}

func (e *env) plainTCP(context.Context) (service, error) {
	s := &tcpServer{clients: e.clients}
	err := e.servers.within(func() (err error) {
		s.listener, err = net.Listen("tcp", e.servers.ip()+":0")
		return err
	})
	if err != nil {
		return service{}, err
	}
	go func() {
		for {
			conn, err := s.listener.Accept()
			if err != nil {
				return
			}
			go s.serve(conn)
		}
	}()
	return service{connect: s.connect, end: func() { s.listener.Close() }}, nil
}

// serve closes the connection after any error, which fails the client's request.
func (s *tcpServer) serve(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for {
		var verb, name string
		var offset, size uint32
		if _, err := fmt.Fscanln(in, &verb, &name, &offset, &size); err != nil {
			return
		}
		answer := []byte{0}
		if verb == "put" {
			content := make([]byte, size)
			if _, err := io.ReadFull(in, content); err != nil {
				return
			}
			s.files.Store(name, content)
		} else {
			stored, _ := s.files.Load(name)
			content, _ := stored.([]byte)
			if int(offset)+int(size) > len(content) {
				return
			}
			answer = content[offset:][:size]
		}
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}

func (s *tcpServer) connect() (remote, error) {
	var conn net.Conn
	err := s.clients.within(func() (err error) {
		conn, err = net.DialTimeout("tcp", s.listener.Addr().String(), startLimit)
		return err
	})
	if err != nil {
		return remote{}, err
	}
	hangUp := func() { conn.Close() }
	ask := func(ctx context.Context, answer item, request ...[]byte) error {
		defer context.AfterFunc(ctx, hangUp)()
		if _, err := (*net.Buffers)(&request).WriteTo(conn); err != nil {
			return err
		}
		return readExactly(conn, answer)
	}
	get := func(ctx context.Context, offset int64, piece item) error {
		return ask(ctx, piece, fmt.Appendln(nil, "get", piece.path, offset, len(piece.content)))
	}
	return remote{
		close: hangUp,
		write: func(ctx context.Context, file item) error {
			line := fmt.Appendln(nil, "put", file.path, 0, len(file.content))
			return ask(ctx, item{path: file.path, content: []byte{0}}, line, file.content)
		},
		read: func(ctx context.Context, file item) error { return get(ctx, 0, file) },
		readColumn: func(ctx context.Context, file item) error {
			return eachPiece(file, func(offset int64, piece item) error { return get(ctx, offset, piece) })
		},
	}, nil
}
