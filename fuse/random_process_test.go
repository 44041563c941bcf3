package fuse

import (
	"encoding/gob"
	"io"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// systemCall is what a test asks of a remoteProcess. Only the fields that the call takes are set.
type systemCall struct {
	Name     string
	Path, To string
	FD       int
	Number   int // flags, a size or an offset
	Data     []byte
}

type callResult struct {
	FD    int
	Ino   uint64
	Data  []byte
	Errno syscall.Errno
}

// remoteProcess makes one system call at a time.
type remoteProcess struct {
	cmd     *exec.Cmd
	stdin   io.Closer
	calls   *gob.Encoder
	results *gob.Decoder
}

func startRemoteProcess(r *testMount) *remoteProcess {
	cmd := r.helper("calls")
	stdin, stdout := r.startPiped(cmd)
	return &remoteProcess{cmd, stdin, gob.NewEncoder(stdin), gob.NewDecoder(stdout)}
}

func (p *remoteProcess) call(c systemCall) (result callResult, err error) {
	if err := p.calls.Encode(c); err != nil {
		return result, err
	}
	return result, p.results.Decode(&result)
}

// end returns when the process has exited without closing its files, or has been killed.
func (p *remoteProcess) end(kills bool) {
	if kills {
		_ = p.cmd.Process.Kill()
	}
	p.stdin.Close()
	_ = p.cmd.Wait()
}

func init() { helpers["calls"] = helpCalls }

// helpCalls is the other end of a remoteProcess.
func helpCalls([]string) error {
	calls, results := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout)
	for {
		var c systemCall
		if calls.Decode(&c) != nil {
			return nil
		}
		result, err := c.run()
		result.Errno, _ = err.(syscall.Errno)
		if err := results.Encode(result); err != nil {
			return err
		}
	}
}

func (c systemCall) run() (result callResult, err error) {
	switch c.Name {
	case "open":
		var st unix.Stat_t
		if result.FD, err = unix.Open(c.Path, c.Number, 0o644); err == nil {
			err = unix.Fstat(result.FD, &st)
		}
		result.Ino = st.Ino
	case "read": // Number bytes, or to the end if that is 0
		for n := 1; n > 0 && err == nil && (c.Number == 0 || result.Data == nil); {
			p := make([]byte, 128<<10)
			if c.Number > 0 {
				p = p[:c.Number]
			}
			n, err = unix.Read(c.FD, p)
			result.Data = append(result.Data, p[:max(n, 0)]...)
		}
	case "write":
		var n int
		if n, err = unix.Write(c.FD, c.Data); err == nil && n < len(c.Data) {
			err = syscall.EIO
		}
	case "seek":
		_, err = unix.Seek(c.FD, int64(c.Number), io.SeekStart)
	case "truncate":
		err = unix.Ftruncate(c.FD, int64(c.Number))
	case "fsync":
		err = unix.Fsync(c.FD)
	case "lock":
		err = unix.Flock(c.FD, unix.LOCK_EX)
	case "unlock":
		err = unix.Flock(c.FD, unix.LOCK_UN)
	case "close":
		err = unix.Close(c.FD)
	case "rename":
		err = unix.Rename(c.Path, c.To)
	case "link":
		err = unix.Link(c.Path, c.To)
	case "unlink":
		err = unix.Unlink(c.Path)
	default:
		err = syscall.ENOSYS
	}
	return result, err
}
