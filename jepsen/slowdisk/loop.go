package slowdisk

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// New devices have high numbers, because the kernel offers other programs the lowest free device.
	firstLoop   = 1024
	loopNumbers = 3072 // the last number is valid even with 256 partitions for each device
	maxAttempts = 100  // to find an unused number

	loopControlPath = "/dev/loop-control"
	sectorBytes     = 4096
)

// queueSettings are those of a hard disk. Recent kernels choose a longer read-ahead, which hides small reads.
var queueSettings = [][2]string{
	{"scheduler", "mq-deadline"}, {"rotational", "1"}, {"read_ahead_kb", "128"}, {"wbt_lat_usec", "75000"},
}

// loop is the number of a loop device.
type loop int

func (l loop) path() string { return fmt.Sprint("/dev/loop", int(l)) }

func (l loop) sysfs(name string) string { return fmt.Sprintf("/sys/block/loop%d/%s", l, name) }

// attribute returns the content of a file in sysfs, or "" if there is none.
func (l loop) attribute(name string) string {
	b, _ := os.ReadFile(l.sysfs(name))
	return strings.TrimSpace(string(b))
}

// server returns the process id of the server whose file backs the device, or 0.
func (l loop) server() int { return serverOf(filepath.Base(l.attribute("loop/backing_file"))) }

// loops lists the devices that have a backing file.
func loops() (all []loop) {
	paths, _ := filepath.Glob("/sys/block/loop*/loop") // the pattern is valid
	for _, path := range paths {
		var l loop
		if _, err := fmt.Sscanf(path, "/sys/block/loop%d/", &l); err == nil {
			all = append(all, l)
		}
	}
	return all
}

// attach creates a loop device for a file.
func attach(path string, flags uint32) (loop, error) {
	file, err := open(path, unix.O_RDWR)
	if err != nil {
		return 0, err
	}
	defer unix.Close(file)
	config := unix.LoopConfig{Fd: uint32(file), Size: sectorBytes, Info: unix.LoopInfo64{Flags: flags}}
	for attempt := 1; ; attempt++ {
		l := loop(firstLoop + rand.IntN(loopNumbers))
		err := l.create(&config)
		taken := errors.Is(err, unix.EEXIST) || errors.Is(err, unix.EBUSY)
		if !taken || attempt == maxAttempts {
			return l, err
		}
	}
}

func (l loop) create(config *unix.LoopConfig) error {
	if err := l.control("create", unix.LOOP_CTL_ADD); err != nil {
		return err
	}
	fd, err := l.open(unix.O_RDWR)
	if err == nil {
		err = pathError("configure", l.path(), unix.IoctlLoopConfigure(fd, config))
		unix.Close(fd)
	}
	if err != nil {
		return errors.Join(err, l.remove())
	}
	return nil
}

func (l loop) tune() error {
	for _, setting := range queueSettings {
		name, value := "queue/"+setting[0], setting[1]
		if l.attribute(name) == "" { // the kernel was built without it
			continue
		}
		if err := os.WriteFile(l.sysfs(name), []byte(value), 0); err != nil {
			return err
		}
	}
	return nil
}

// destroy detaches and removes the device, if it still belongs to the server. A mounted device fails with EBUSY and
// stays attached, so that no other program gets it with our settings.
func (l loop) destroy(server int) error {
	fd, err := l.open(unix.O_RDONLY | unix.O_EXCL)
	ours := l.server() == server // another sweep may have been quicker
	if err == nil {
		if ours {
			err = pathError("detach", l.path(), unix.IoctlSetInt(fd, unix.LOOP_CLR_FD, 0))
		}
		unix.Close(fd)
	}
	if !ours {
		return nil
	}
	if err != nil {
		return err
	}
	return whileBusy(releaseLimit, l.remove) // udev may have it open
}

func (l loop) remove() error {
	if err := l.control("remove", unix.LOOP_CTL_REMOVE); err != nil && !errors.Is(err, unix.ENODEV) {
		return err
	}
	return os.RemoveAll(l.path()) // if openDevice has made it
}

func (l loop) control(op string, request uint) error {
	const miscMajor, loopControlMinor = 10, 237
	fd, err := openDevice(loopControlPath, unix.S_IFCHR, unix.Mkdev(miscMajor, loopControlMinor), unix.O_RDWR)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return pathError(op, l.path(), unix.IoctlSetInt(fd, request, int(l)))
}

func (l loop) open(flags int) (int, error) {
	var major, minor uint32
	if _, err := fmt.Sscanf(l.attribute("dev"), "%d:%d", &major, &minor); err != nil {
		return 0, pathError("read", l.sysfs("dev"), err)
	}
	return openDevice(l.path(), unix.S_IFBLK, unix.Mkdev(major, minor), flags)
}

// openDevice creates the device node first if it is missing, as in a container.
func openDevice(path string, kind uint32, device uint64, flags int) (int, error) {
	if err := unix.Mknod(path, kind|0o600, int(device)); err != nil && err != unix.EEXIST {
		return 0, pathError("mknod", path, err)
	}
	return open(path, flags)
}

// open avoids os.OpenFile, whose attempt to poll a file is a request to FUSE.
func open(path string, flags int) (int, error) {
	fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0)
	return fd, pathError("open", path, err)
}

func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &os.PathError{Op: op, Path: path, Err: err}
}
