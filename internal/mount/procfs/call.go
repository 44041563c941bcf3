package procfs

import (
	"os"
	"strconv"
)

// decodeCall returns the number and the first four arguments of a call, given the fields of /proc/PID/syscall. It
// reports false, and returns zeros, if the thread is in no call or cannot be inspected.
func decodeCall(fields []string) (call [5]uint64, ok bool) {
	if len(fields) < len(call) {
		return call, false
	}
	for i := range call {
		call[i], _ = strconv.ParseUint(fields[i], 0, 64)
	}
	return call, true
}

// readMemory returns up to n bytes of a thread's memory.
func readMemory(thread uint32, address uint64, n int) []byte {
	content, _ := Query(mapsTimeout, func() []byte {
		memory, err := os.Open(procPath(thread, "/mem"))
		if err != nil {
			return nil
		}
		defer memory.Close()
		p := make([]byte, n)
		read, _ := memory.ReadAt(p, int64(address))
		return p[:read]
	})
	return content
}
