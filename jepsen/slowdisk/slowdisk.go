package slowdisk

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	diskBytes = 20e12
	maxMemory = 6 << 30 // bytes that a set can store: twice what the benchmarks need. Further writes fail
)

// Config describes a set of disks.
type Config struct {
	Dir      string // for the mount points
	Disks    int
	Bytes    int64 // of each disk; default 20 TB. A seek's time depends on the fraction of the disk that it crosses
	FlashLog bool  // each XFS has its log on a device without delays
	Raw      bool  // the disks get no file system
}

func (c Config) memoryDir() string { return filepath.Join(c.Dir, "memory") }

func (c Config) imageDir() string { return filepath.Join(c.Dir, "images") }

// Set is the disks of one server.
type Set struct {
	Disks  []*Disk
	Memory string // a directory without delays, which ends with the set

	cfg    Config
	server *exec.Cmd
	log    strings.Builder // of the server

	mu       sync.Mutex // held from a command to its answer
	commands io.WriteCloser
	answers  *json.Decoder
}

// Disk is an emulated disk. Its dilation is 0 at first.
type Disk struct {
	Device string
	Dir    string // where its file system is mounted; empty for a raw disk

	set   *Set
	index int
}

// Start makes a set of empty disks.
func Start(ctx context.Context, cfg Config) (*Set, error) {
	cfg.Bytes = cmp.Or(cfg.Bytes, diskBytes)
	s := &Set{cfg: cfg, Memory: cfg.memoryDir()}
	if err := s.startServer(); err != nil {
		return nil, fmt.Errorf("slowdisk: start the server of %s: %w", cfg.Dir, err)
	}
	_, err := s.call(cfg)
	for err == nil && len(s.Disks) < cfg.Disks {
		err = s.addDisk(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("slowdisk: make disks in %s: %w", cfg.Dir, err), s.Close())
	}
	return s, nil
}

func (s *Set) startServer() error {
	if os.Geteuid() != 0 {
		return errors.New("emulated disks need root")
	}
	if err := sweep(); err != nil {
		return err
	}
	s.server = &exec.Cmd{
		Path: thisProgram, Args: []string{serverName}, Stderr: &s.log,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // it must outlive a signal to the process group
	}
	answers, err := s.server.StdoutPipe()
	if err != nil {
		return err
	}
	s.answers = json.NewDecoder(answers)
	if s.commands, err = s.server.StdinPipe(); err != nil {
		return err
	}
	return s.server.Start()
}

func (s *Set) addDisk(ctx context.Context) error {
	d := &Disk{set: s, index: len(s.Disks)}
	l, err := attach(filepath.Join(s.cfg.imageDir(), d.imageName()), unix.LO_FLAGS_DIRECT_IO)
	if err != nil {
		return err
	}
	if l.attribute("loop/dio") != "1" { // the drive would see one request at a time
		return fmt.Errorf("configure %s: this kernel has no direct I/O to a file of FUSE", l.path())
	}
	d.Device = l.path()
	s.Disks = append(s.Disks, d)
	if err := l.tune(); err != nil || s.cfg.Raw {
		return err
	}
	return d.format(ctx)
}

func (d *Disk) imageName() string { return imageName(d.set.server.Process.Pid, d.index) }

// Close removes the disks with their data. End their users first.
func (s *Set) Close() error {
	err := errors.Join(s.Heal(), release(s.server.Process.Pid, releaseLimit), s.commands.Close(), s.server.Wait())
	if err != nil && s.log.Len() > 0 {
		err = errors.Join(err, errors.New(strings.TrimSpace(s.log.String())))
	}
	return pathError("slowdisk: close", s.cfg.Dir, err)
}

func (s *Set) call(message any) (answer Counters, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err = json.NewEncoder(s.commands).Encode(message)
	if err == nil {
		err = s.answers.Decode(&answer)
	}
	return answer, pathError("call the server of", s.cfg.Dir, err)
}

func (d *Disk) send(v verb, value float64) error {
	_, err := d.set.call(command{d.index, v, value})
	return err
}

// Dilate sets the disk's dilation.
func (d *Disk) Dilate(factor float64) error { return d.send(verbDilate, factor) }

// Hang makes all further requests wait until Resume, as during a drive's error recovery.
func (d *Disk) Hang() error { return d.send(verbHang, 0) }

// Resume ends a hang.
func (d *Disk) Resume() error { return d.send(verbResume, 0) }

// TakeCounters returns the disk's counters, and resets them.
func (d *Disk) TakeCounters() (Counters, error) {
	return d.set.call(command{Disk: d.index, Verb: verbTakeCounters})
}

// sendAll sends each disk a command, and returns the sum of their counters.
func (s *Set) sendAll(v verb, value float64) (sum Counters, err error) {
	for i := range s.Disks {
		c, err := s.call(command{i, v, value})
		if err != nil {
			return Counters{}, err
		}
		sum.add(c)
	}
	return sum, nil
}

// TakeCounters returns the sum of the disks' counters, and resets them.
func (s *Set) TakeCounters() (Counters, error) { return s.sendAll(verbTakeCounters, 0) }

// Dilate sets the dilation of all disks.
func (s *Set) Dilate(factor float64) error {
	_, err := s.sendAll(verbDilate, factor)
	return err
}

// Park moves all heads at no cost, as other users would, to a radius from 0 to 1.
func (s *Set) Park(radius float64) error {
	_, err := s.sendAll(verbPark, radius)
	return err
}

// ReadRandomSectors reads one sector of each device, as another user would.
func (s *Set) ReadRandomSectors() error {
	var g errgroup.Group
	for _, d := range s.Disks {
		g.Go(func() error {
			return withFile("read", d.Device, func(fd int) error {
				_, err := unix.Pread(fd, make([]byte, 1), rand.Int64N(s.cfg.Bytes))
				return err
			})
		})
	}
	return g.Wait()
}

// Heal ends all hangs and delays, so that the disks' users can be killed.
func (s *Set) Heal() error {
	if _, err := s.sendAll(verbResume, 0); err != nil {
		return err
	}
	return s.Dilate(0)
}
