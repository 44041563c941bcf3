package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"eggsfs/cmd/eggss3/httpd"
	"eggsfs/internal/display"
	"eggsfs/internal/machine"
	"eggsfs/internal/settings/unitflag"
)

const long = `eggss3 is an S3 gateway for an EggsFS cluster: a bucket is a directory, and an
object is a file in it. Files written on a mount can be read through S3, and vice
versa. ADDR is HOST[:PORT] of any node of the cluster.

Clients need an account: 'eggss3 user add'. Accounts and all other state are stored
in the cluster, so several gateways can serve the same buckets.

It prints one line that begins with "ready" when it accepts requests. SIGTERM gives
running requests 10 s to finish; SIGHUP reloads the certificate.

Every flag can be set in the environment (EGGS_S3_LISTEN for --listen, but
EGGS_CLUSTER and EGGS_KEY_FILE) and in the --config file (listen: …). The order of
precedence is flag, environment, file.

` + exitCodes

const example = `  eggss3 user add me                                      create an account
  eggss3 10.0.0.1:3447,10.0.0.2:3447 --listen 0.0.0.0:9000
  aws --endpoint-url http://127.0.0.1:9000 s3 ls`

const (
	nodePort    = "3447"
	defaultPort = "9000" // as other stores of this kind have it
	// cacheShare says which part of the memory is the default of --cache-size.
	cacheShare = 16
	// systemFile is read when --config names no other.
	systemFile = "/etc/eggsfs/eggss3.yaml"
)

// settings are what flags, environment and file say.
type settings struct {
	cluster, keyFile, dir, config, output string

	listen, tlsCert, tlsKey, region, domain string
	http, pprof, blockTLS                   string
	maxRequests                             int
	cacheSize                               int64
	logFormat, logLevel                     string

	log *slog.Logger
}

func (s *settings) addFlags(root *cobra.Command) {
	f := root.Flags()
	f.SortFlags = false
	f.StringVar(&s.listen, "listen", "127.0.0.1:"+defaultPort, "listen address for S3 clients, HOST:PORT")
	f.StringVar(&s.tlsCert, "tls-cert", "", "the certificate for HTTPS, a PEM file (default: plain HTTP)")
	f.StringVar(&s.tlsKey, "tls-key", "", "the certificate's key, a PEM file")
	f.StringVar(&s.region, "region", "us-east-1", "region that clients must specify")
	f.StringVar(&s.domain, "domain", "", "also accept virtual-hosted-style requests to BUCKET.DOMAIN (default: none)")
	f.IntVar(&s.maxRequests, "max-requests", 1024, "maximum number of concurrent requests; further ones get SlowDown")
	unitflag.Size(f, &s.cacheSize, "cache-size", machine.Memory()/cacheShare, "memory for content that is read again")
	f.Lookup("cache-size").DefValue = "1/16 of the memory"
	f.StringVar(&s.http, "http", "", "HOST:PORT for /metrics, /healthz and /readyz (default: none)")
	f.StringVar(&s.blockTLS, "block-tls", "auto", "TLS for blocks: auto (all but loopback), on, off")
	f.StringVar(&s.pprof, "pprof", "", "HOST:PORT for Go's profiler (default: none)")
	f.StringVar(&s.logFormat, "log-format", "text", "text or json")
	f.StringVar(&s.logLevel, "log-level", "info", "debug, info, warn or error")

	p := root.PersistentFlags()
	p.SortFlags = false
	p.StringVar(&s.cluster, "cluster", "127.0.0.1:"+nodePort, "addresses of one or more nodes, ADDR[,ADDR…]")
	p.StringVar(&s.keyFile, "key-file", "", "key file (default: the same search as 'eggs')")
	p.StringVar(&s.dir, "dir", "/", "the directory whose subdirectories are the buckets")
	p.StringVar(&s.config, "config", "", "YAML configuration file (default "+systemFile+", if it exists)")
}

// read puts flags, environment and file together.
func (s *settings) read(cmd *cobra.Command) error {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(cmd.Root().Flags())
	flags.AddFlagSet(cmd.Root().PersistentFlags())
	if err := s.readFile(flags); err != nil {
		return err
	}
	if err := readEnvironment(flags); err != nil {
		return err
	}
	var err error
	s.log, err = newLogger(s.logFormat, s.logLevel)
	return err
}

// check checks what only a gateway needs.
func (s *settings) check() (err error) {
	if s.listen, err = address(s.listen, defaultPort); err != nil {
		return fmt.Errorf("--listen %w", err)
	}
	for name, value := range map[string]*string{"http": &s.http, "pprof": &s.pprof} {
		if *value == "" {
			continue
		}
		if *value, err = address(*value, ""); err != nil {
			return fmt.Errorf("--%s %w", name, err)
		}
	}
	if (s.tlsCert == "") != (s.tlsKey == "") {
		return errors.New("--tls-cert and --tls-key go together")
	}
	if s.tlsCert != "" {
		if _, err := httpd.LoadKeyPair(s.tlsCert, s.tlsKey); err != nil {
			return fmt.Errorf("--tls-cert %s: %w", s.tlsCert, err)
		}
	}
	if s.maxRequests < 1 {
		return fmt.Errorf("--max-requests %d: must be more than 0", s.maxRequests)
	}
	if s.region == "" {
		return errors.New("--region: must not be empty")
	}
	return nil
}

// nodes returns the addresses of the cluster's nodes.
func (s *settings) nodes() ([]string, error) {
	var all []string
	for _, a := range strings.FieldsFunc(s.cluster, func(c rune) bool { return c == ',' || c == ' ' }) {
		a, err := address(a, nodePort)
		if err != nil {
			return nil, usageError{fmt.Errorf("--cluster %w", err)}
		}
		all = append(all, a)
	}
	if len(all) == 0 {
		return nil, usageError{errors.New("--cluster: it names no node")}
	}
	return all, nil
}

// address returns HOST:PORT, with the usual port where it is left out.
func address(text, port string) (string, error) {
	if host := strings.Trim(text, "[]"); port != "" && host != "" &&
		(net.ParseIP(host) != nil || strings.Trim(host, "0123456789") != "" && !strings.Contains(host, ":")) {
		return net.JoinHostPort(host, port), nil
	}
	_, number, err := net.SplitHostPort(text)
	if err == nil {
		_, err = strconv.ParseUint(number, 10, 16)
	}
	if err != nil {
		return "", fmt.Errorf("%s: must be HOST:PORT", text)
	}
	return text, nil
}

func newLogger(format, level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("--log-level %s: must be debug, info, warn or error", level)
	}
	o := &slog.HandlerOptions{Level: l}
	switch format {
	case "text":
		return slog.New(slog.NewTextHandler(os.Stderr, o)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(display.NewJSONWriter(os.Stderr), o)), nil
	}
	return nil, fmt.Errorf("--log-format %s: must be text or json", format)
}
