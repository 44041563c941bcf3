package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	_ "net/http/pprof" // only served when --pprof says where
	"os"
	"os/signal"
	"path"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/versity/versitygw/embedgw"
	"github.com/versity/versitygw/s3api"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/gateway"
	"eggsfs/cmd/eggss3/users"
	"eggsfs/eggs"
)

const (
	// connectTime is how long a request, and the start, wait through a failover. Clients give up after a minute.
	connectTime = 30 * time.Second
	// connectionsEach is how many connections there may be for each request at once: clients keep idle ones.
	connectionsEach = 4
	// maxParts is the number of parts of one object, as in S3.
	maxParts = 10000
	// heapHeadroom is the heap size above which garbage is collected sooner. Spans in flight and read-ahead take up to
	// 350 MB of them, and small objects the rest.
	heapHeadroom = 512 << 20
)

// open connects to the cluster and checks that the directory of the buckets exists.
func (s *settings) open(ctx context.Context, lease bool) (*client.Client, error) {
	nodes, err := s.nodes()
	if err != nil {
		return nil, err
	}
	c, err := client.Open(ctx, client.Config{
		Addrs: nodes, KeyFile: s.keyFile, Logger: s.log, Timeout: connectTime, BlockTLS: s.blockTLS, Lease: lease,
	})
	if err != nil {
		return nil, err
	}
	top := path.Join("/", s.dir)
	a, err := c.Walk(ctx, top)
	if err == nil && !a.ID.IsDir() {
		err = eggs.NotDir
	}
	if errors.Is(err, eggs.NotExist) {
		err = fmt.Errorf("--dir %s: %w; make it: eggs mkdir %s", top, eggs.NotExist, top)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// serve answers requests until ctx ends.
func (s *settings) serve(ctx context.Context) (err error) {
	if s.pprof != "" {
		go func() { s.log.Warn("the profiler ended", "err", http.ListenAndServe(s.pprof, nil)) }()
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heapHeadroom)
	}
	c, err := s.open(ctx, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	m := newMeter()
	if s.http != "" {
		ln, err := m.listen(s.http, c)
		if err != nil {
			return err
		}
		defer ln.Close()
	}
	renew, stop := hangups()
	defer stop()
	g := gateway.New(c, s.dir, s.log)
	go g.RemoveAbandoned(ctx)
	err = embedgw.RunVersityGW(ctx, backend{g}, &embedgw.Config{
		// versitygw requires a root account. Its credentials are never disclosed.
		RootUserAccess: rand.Text(), RootUserSecret: rand.Text(),
		IAMService: users.New(c, s.dir).Service(s.log),
		Region:     s.region, Ports: []string{s.listen}, VirtualDomain: s.domain,
		CertFile: s.tlsCert, KeyFile: s.tlsKey, SigHup: renew,
		MaxRequests: s.maxRequests, MaxConnections: connectionsEach * s.maxRequests, MultipartMaxParts: maxParts,
		KeepAlive: true, Quiet: true,
		S3Options: []s3api.Option{
			// Without this option the requests that manage accounts are served on the S3 port.
			func(server *s3api.S3ApiServer) { server.Router.WithAdmSrv = false },
			s3api.WithMiddleware("/", identify(s.domain)), s3api.WithMiddleware("/", m.count),
			s3api.WithMiddleware("/", linger), s3api.WithMiddleware("/", limitText),
			s3api.WithMiddleware("/", refuseUnsupported(s.domain, s.region)),
			s3api.WithMiddleware("/", keepOmitted), s3api.WithMiddleware("/", quietDeletes),
			s3api.WithOnListen(s.ready),
		},
	})
	_, _ = daemon.SdNotify(false, daemon.SdNotifyStopping)
	return err
}

// ready says that requests are answered.
func (s *settings) ready() {
	scheme := "http"
	if s.tlsCert != "" {
		scheme = "https"
	}
	fmt.Printf("ready: S3 at %s://%s, region %s\n", scheme, s.listen, s.region)
	_, _ = daemon.SdNotify(false, daemon.SdNotifyReady)
}

// hangups returns a channel that gets each SIGHUP.
func hangups() (got <-chan struct{}, stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	all, done := make(chan struct{}), make(chan struct{})
	go func() {
		for {
			select {
			case <-signals:
				select {
				case all <- struct{}{}:
				case <-done:
					return
				}
			case <-done:
				return
			}
		}
	}()
	return all, func() { signal.Stop(signals); close(done) }
}
