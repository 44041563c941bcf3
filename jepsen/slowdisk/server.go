package slowdisk

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A program that imports this package is the server or the sweeper if it is started under one of these names.
const (
	serverName  = "slowdisk-server"
	sweeperName = "slowdisk-sweeper"
	thisProgram = "/proc/self/exe"
)

// The server reads a Config and then commands from its standard input, and answers each with Counters. All are JSON.
type command struct {
	Disk  int
	Verb  verb
	Value float64
}

type verb int

const (
	verbDilate verb = iota
	verbHang
	verbResume
	verbPark
	verbTakeCounters
)

func init() {
	var err error
	switch os.Args[0] {
	case serverName:
		signal.Ignore(syscall.SIGPIPE) // the parent may die before it has read an answer
		served := make(chan error, 1)
		go func() { served <- serve() }()
		if err := awaitEnd(served); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		// This closes the FUSE connection, so the sweeper can't wait for a request to itself.
		err = syscall.Exec(thisProgram, []string{sweeperName}, os.Environ())
	case sweeperName:
		err = release(os.Getpid(), releaseLimit)
	default:
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// awaitEnd waits until serve returns, or the parent is killed. The end of the standard input does not show a kill: a
// parent keeps its files open for as long as one of its threads waits for a hanging disk.
func awaitEnd(served <-chan error) error {
	for !dying(os.Getppid()) {
		select {
		case err := <-served:
			return err
		case <-time.After(200 * time.Millisecond):
		}
	}
	return nil
}

// dying reports whether the main thread of a process has ended, or will end when it leaves the kernel. Every fatal
// signal, and an exit by another thread, show as a pending SIGKILL.
func dying(pid int) bool {
	const flagsField, pendingField = 6, 28 // after the name; see proc_pid_stat(5)
	const exiting, killed = 0x4, 1 << (syscall.SIGKILL - 1)
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) <= pendingField {
		return false
	}
	flags, _ := strconv.ParseUint(fields[flagsField], 10, 64)
	pending, _ := strconv.ParseUint(fields[pendingField], 10, 64)
	return flags&exiting != 0 || pending&killed != 0
}

// serve serves the disks until the standard input ends.
func serve() error {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var cfg Config
	if err := in.Decode(&cfg); err != nil {
		return fmt.Errorf("read the configuration: %w", err)
	}
	if err := mount(label(os.Getpid()), cfg.memoryDir(), "tmpfs", fmt.Sprint("size=", maxMemory)); err != nil {
		return err
	}
	images := make([]*image, cfg.Disks)
	for i := range images {
		store, err := createSparse(filepath.Join(cfg.memoryDir(), imageName(os.Getpid(), i)), cfg.Bytes)
		if err != nil {
			return err
		}
		images[i] = &image{drive: newDrive(context.Background(), cfg.Bytes), store: store, size: cfg.Bytes}
	}
	if err := mountImages(cfg.imageDir(), images); err != nil {
		return err
	}
	var answer Counters
	var c command
	for out.Encode(answer) == nil && in.Decode(&c) == nil {
		answer = images[c.Disk].drive.control(c)
	}
	return nil
}

func createSparse(path string, size int64) (*os.File, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(size); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// mountImages calls mount(2) itself. go-fuse would keep the connection open across an exec, and would open a file of
// the mount from this process.
func mountImages(dir string, images []*image) error {
	fd, err := open("/dev/fuse", unix.O_RDWR)
	if err != nil {
		return err
	}
	options := fmt.Sprintf("fd=%d,rootmode=%o,user_id=0,group_id=0,max_read=%d", fd, unix.S_IFDIR, maxRequest)
	if err := mount(label(os.Getpid()), dir, "fuse.slowdisk", options); err != nil {
		return err
	}
	root := &fs.Inode{}
	_, err = fs.Mount(fmt.Sprint("/dev/fd/", fd), root, &fs.Options{
		EntryTimeout: new(time.Hour), AttrTimeout: new(time.Hour),
		DisableXAttrs: true, MaxWrite: maxRequest,
		// Without these the kernel would keep the queue to itself, and the drive could not reorder it.
		ExtraCapabilities: fuse.CAP_ASYNC_DIO, MaxBackground: 256 * len(images),
		OnAdd: func(ctx context.Context) {
			for i, m := range images {
				root.AddChild(imageName(os.Getpid(), i), root.NewPersistentInode(ctx, m, fs.StableAttr{}), false)
			}
		},
	})
	return pathError("serve", dir, err)
}
