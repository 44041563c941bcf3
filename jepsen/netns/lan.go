package netns

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxOffloaded = 128 << 10 // bytes: more than a frame that is not segmented yet, with its header
	probes       = 200       // round trips of one measurement; their median is steady, and they take 0.1 s
	crossings    = 4         // of lines in one round trip: those of both endpoints, each way
	tuningRounds = 4         // a timer adds latency of its own, which the later rounds take off again
)

// lan has a line in user space between each endpoint and the bridge. Unlike a Cable, a line keeps segmentation offload,
// and can delay by less than the millisecond to which Go rounds the sleep of an idle process.
type lan struct {
	delay   atomic.Int64 // a time.Duration, for each crossing
	running sync.WaitGroup
	files   []*os.File // guarded by Network.mu
}

// NewLAN is NewNetwork with the latency of real hosts: see SetRoundTrip. It excludes Impair.
func NewLAN() (*Network, error) {
	n, err := NewNetwork()
	if err == nil {
		n.lan = &lan{}
	}
	return n, err
}

// addLine makes two devices, each of which receives what the other sends.
func (n *Network) addLine(names ...string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.lan
	var taps, timers [2]*os.File
	for i, name := range names {
		fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
		if err != nil {
			return fmt.Errorf("netns: make the timer of %s: %w", name, err)
		}
		timers[i] = os.NewFile(uintptr(fd), "timer")
		l.files = append(l.files, timers[i])
		if taps[i], err = openTap(name, unix.TUN_F_CSUM|unix.TUN_F_TSO4); err != nil {
			return err
		}
		l.files = append(l.files, taps[i])
	}
	for i := range taps {
		l.running.Go(func() { l.carry(taps[i], taps[1-i], timers[i]) })
	}
	return nil
}

// carry copies the frames of one direction in their order, until the files are closed.
func (l *lan) carry(from, to, timer *os.File) {
	line := make(chan frame, maxQueue)
	defer close(line)
	l.running.Go(func() {
		for f := range line {
			sleepUntil(timer, f.due)
			_, _ = to.Write(f.data) // a device that is down loses the frame
		}
	})
	for buf := make([]byte, maxOffloaded); ; {
		switch k, err := from.Read(buf); {
		case errors.Is(err, os.ErrClosed):
			return
		case err != nil: // the device is being moved to its namespace
			time.Sleep(10 * time.Millisecond)
		default:
			line <- frame{time.Now().Add(time.Duration(l.delay.Load())), bytes.Clone(buf[:k])}
		}
	}
}

// sleepUntil waits on a timerfd, unless that is closed.
func sleepUntil(timer *os.File, due time.Time) {
	wait := time.Until(due)
	raw, err := timer.SyscallConn()
	if wait <= 0 || err != nil {
		return
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(wait))}
	if raw.Control(func(fd uintptr) { err = unix.TimerfdSettime(int(fd), 0, &spec, nil) }) == nil && err == nil {
		_, _ = timer.Read(make([]byte, 8))
	}
}

func (l *lan) close() {
	for _, f := range l.files {
		_ = f.Close()
	}
	l.running.Wait()
}

// SetRoundTrip tunes all lines of a LAN, also later ones, so that a round trip between any two endpoints takes about
// want. It returns what it has measured between a and b, which is more on a machine that is too slow or busy.
func (n *Network) SetRoundTrip(a, b int, want time.Duration) (time.Duration, error) {
	if n.lan == nil {
		return 0, fmt.Errorf("netns: set the round trip of %s: the network was not made by NewLAN", n.prefix)
	}
	for round := 0; ; round++ {
		got, err := n.roundTrip(a, b)
		if err != nil {
			return 0, fmt.Errorf("netns: measure the round trip from endpoint %d to %d: %w", a, b, err)
		}
		if round == tuningRounds || (want-got).Abs() < want/10 {
			return got, nil
		}
		n.lan.delay.Store(max(0, n.lan.delay.Load()+int64(want-got)/crossings))
	}
}

// roundTrip returns the median time that a UDP packet takes there and back.
func (n *Network) roundTrip(a, b int) (time.Duration, error) {
	var ends [2]net.PacketConn
	for i, endpoint := range []int{a, b} {
		if err := n.Within(endpoint, func() (err error) {
			ends[i], err = net.ListenPacket("udp", n.address(endpoint)+":0")
			return err
		}); err != nil {
			return 0, err
		}
		defer ends[i].Close()
		if err := ends[i].SetDeadline(time.Now().Add(commandLimit)); err != nil {
			return 0, err
		}
	}
	times, packet := make([]time.Duration, probes), []byte{0}
	for probe := range times {
		begun := time.Now()
		for i, from := range ends {
			if _, err := from.WriteTo(packet, ends[1-i].LocalAddr()); err != nil {
				return 0, err
			}
			if _, _, err := ends[1-i].ReadFrom(packet); err != nil {
				return 0, err
			}
		}
		times[probe] = time.Since(begun)
	}
	slices.Sort(times)
	return times[probes/2], nil
}
