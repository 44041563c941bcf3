package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/internal/node"
	"eggsfs/internal/node/config"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

const (
	ownPort     = ":3447"
	webPort     = ":5000"
	disksEach   = 4
	diskReserve = 1 << 20 // bytes
	gcInterval  = 3 * time.Second
	readyLimit  = 5 * time.Minute // of fake time, after all is healed
)

// Server is one node: a directory, a host and, while it runs, a real node.Node.
type Server struct {
	c     *Cluster
	index int // from 1
	disks int
	paths []node.Disk // disks outside the data directory, instead of so many within it
	roles uint32      // 0: all
	host  *memnet.Host
	data  string
	clock string // the file with the offset of its clock
	log   *os.File

	backups    string // see node.Config.BackupDir
	clockError time.Duration
	resumed    bool        // see node.Config.Resumed
	broken     atomic.Bool // its settings have a mistake, so it does not restart by itself

	mu   sync.Mutex // guards node; never held while anything waits
	node *node.Node // nil while it does not run
}

func (s *Server) String() string { return fmt.Sprint("node", s.index) }

// Cluster is all nodes, the network between them, and the clients.
type Cluster struct {
	Net     *memnet.Network
	Servers []*Server
	dir     string
	out     string // for the logs
	logf    func(format string, a ...any)
	exists  bool // the first node has run: a node without data joins the cluster
	added   int  // nodes so far, including those that were removed
	clients int

	blockFiles bool   // no segments, so that a test can remove single blocks
	blockTLS   string // see node.Config.BlockTLS
	maxConns   int    // of each node; 0: the default

	diskSpace func(*wire.DiskStatus) // see node.Config.TestDisks.Space
	hung      sync.Map               // by the path of a disk: a channel that is closed when it answers again
	dead      sync.Map               // the paths of disks on which every call fails
}

// diskFault fails the calls of a dead disk, and blocks the pings of a hung one. Other calls hold locks, and waiting for
// those would stop a fake clock.
func (c *Cluster) diskFault(disk, op string) error {
	if _, ok := c.dead.Load(disk); ok {
		return syscall.EIO
	}
	if answers, ok := c.hung.Load(disk); ok && op == "ping" {
		<-answers.(chan struct{})
	}
	return nil
}

// NewCluster prepares n nodes below directory dir. Their logs go to directory out.
func NewCluster(n int, seed uint64, dir, out string, logf func(format string, a ...any)) (*Cluster, error) {
	c := &Cluster{Net: memnet.New(seed), dir: dir, out: out, logf: logf}
	for range n {
		if _, err := c.add(); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// add prepares one more node.
func (c *Cluster) add() (s *Server, err error) {
	c.added++
	i := c.added
	s = &Server{
		c: c, index: i, disks: disksEach, host: c.Net.Host(fmt.Sprintf("10.0.0.%d", i)),
		data: filepath.Join(c.dir, fmt.Sprint("node", i)), clock: filepath.Join(c.dir, fmt.Sprint("clock", i)),
	}
	if s.log, err = os.Create(filepath.Join(c.out, s.String()+".log")); err != nil {
		return nil, err
	}
	c.Servers = append(c.Servers, s)
	return s, s.Shift(0)
}

// key returns the cluster's key file, which the first node writes.
func (c *Cluster) key() string { return filepath.Join(c.dir, "cluster.key") }

// IP returns the node's host.
func (s *Server) IP() string { return s.host.IP }

// Shift sets how far the node's clock is off.
func (s *Server) Shift(by time.Duration) error {
	return os.WriteFile(s.clock, []byte(strconv.FormatInt(int64(by), 10)), 0o644)
}

// Skip sets the node's clock ahead as a suspend of its machine would, so that the node follows it at once.
func (s *Server) Skip(by time.Duration) error {
	return os.WriteFile(s.clock, fmt.Appendf(nil, "%+d", int64(by)), 0o644)
}

func (s *Server) config() node.Config {
	return node.Config{
		Data: s.data, Listen: s.host.IP + ownPort, HTTP: s.host.IP + webPort, KeyFile: s.c.key(),
		BlockServices: s.disks, Disks: s.paths, Reserve: diskReserve, GCInterval: gcInterval,
		Network: s.host, Roles: s.roles, BlockTLS: s.c.blockTLS, BackupDir: s.backups,
		TestClockFile: s.clock, UnsafeTestKnobs: true, TestMaxConns: s.c.maxConns,
		TestDisks: config.TestDisks{Space: s.c.diskSpace, Fault: s.c.diskFault, BlockFiles: s.c.blockFiles},
		Process:   config.Process{Resumed: s.resumed, CheckRestart: s.checkRestart},
		Logger:    slog.New(slog.NewTextHandler(s.log, &slog.HandlerOptions{Level: slog.LevelInfo})),
	}
}

func (s *Server) checkRestart(context.Context, string) error {
	if s.broken.Load() {
		return errors.New("its settings have a mistake")
	}
	return nil
}

// Start starts the node. A node without data joins the others, if there is a cluster.
func (s *Server) Start() error {
	cfg := s.config()
	if _, err := os.Stat(s.data); errors.Is(err, fs.ErrNotExist) && s.c.exists {
		for _, other := range s.c.Servers {
			if other != s {
				cfg.Join = append(cfg.Join, other.host.IP+ownPort)
			}
		}
	}
	n, err := node.Start(cfg)
	if err != nil {
		return fmt.Errorf("%s does not start: %w", s, err)
	}
	s.mu.Lock()
	s.node = n
	s.mu.Unlock()
	return nil
}

// running returns the node, or nil if it does not run.
func (s *Server) running() *node.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node
}

func (s *Server) takeNode() *node.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.node
	s.node = nil
	return n
}

// Stop stops nodes in good order.
func (c *Cluster) Stop(some []*Server) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return inParallel(some, func(s *Server) error {
		if n := s.takeNode(); n != nil {
			return n.Stop(ctx)
		}
		return nil
	})
}

// inParallel does something with all servers at once.
func inParallel(some []*Server, do func(*Server) error) error {
	var all sync.WaitGroup
	errs := make([]error, len(some))
	for i, s := range some {
		all.Go(func() { errs[i] = do(s) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// Begin starts the first node, and then all others at once.
func (c *Cluster) Begin() error {
	if err := c.Servers[0].Start(); err != nil {
		return err
	}
	c.exists = true
	if err := inParallel(c.Servers[1:], (*Server).Start); err != nil {
		return err
	}
	return c.Ready()
}

// Ready starts all nodes that do not run, and waits until every node is ready.
func (c *Cluster) Ready() error {
	limit := time.After(readyLimit)
	for _, s := range c.Servers {
		if s.running() == nil {
			if err := s.Start(); err != nil {
				return err
			}
		}
	}
	for _, s := range c.Servers {
		n := s.running()
		select {
		case err := <-n.Failed(): // a node can also fail after it was ready
			return fmt.Errorf("%s must stop: %w", s, err)
		default:
		}
		select {
		case <-n.Ready():
		case err := <-n.Failed():
			return fmt.Errorf("%s must stop: %w", s, err)
		case <-limit:
			return fmt.Errorf("%s is not ready after %s", s, readyLimit)
		}
	}
	return nil
}

// Client opens the client library on a host of its own. timeout is that of its calls.
func (c *Cluster) Client(ctx context.Context, timeout time.Duration) (*client.Client, string, error) {
	return c.ClientWith(ctx, client.Config{Timeout: timeout})
}

// ClientWith is Client with more settings. The defaults are the cluster's key and a new host.
func (c *Cluster) ClientWith(ctx context.Context, cfg client.Config) (*client.Client, string, error) {
	c.clients++
	cfg.KeyFile = cmp.Or(cfg.KeyFile, c.key())
	ip := fmt.Sprintf("10.0.1.%d", c.clients)
	if cfg.Network == nil {
		cfg.Network = c.Net.Host(ip)
	}
	for i := range c.Servers {
		cfg.Addrs = append(cfg.Addrs, c.Servers[(i+c.clients)%len(c.Servers)].host.IP+ownPort)
	}
	x, err := client.Open(ctx, cfg)
	return x, ip, err
}

// Close stops all nodes.
func (c *Cluster) Close() {
	var all sync.WaitGroup
	for _, s := range c.Servers {
		if n := s.takeNode(); n != nil {
			all.Go(n.Close)
		}
	}
	all.Wait()
	for _, s := range c.Servers {
		s.log.Close()
	}
}

// Logs returns the logs of the nodes in a directory.
func Logs(dir string) (text []byte) {
	paths, _ := filepath.Glob(filepath.Join(dir, "node*.log"))
	for _, path := range paths {
		log, _ := os.ReadFile(path)
		text = fmt.Appendf(text, "---- %s\n%s", filepath.Base(path), log)
	}
	return text
}
