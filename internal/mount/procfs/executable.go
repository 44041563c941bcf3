package procfs

import (
	"debug/elf"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/internal/lru"
)

// maxExecutables is how many executables are remembered, at about 150 bytes each.
const maxExecutables = 256

// Executable describes the file that a process runs. It says nothing of the libraries that the process has loaded:
// Python with NumPy has gfortran's, and does not open its files through it.
type Executable struct {
	Name    string // without its directory
	Fortran bool   // gfortran has compiled its main program, or an OPEN statement in it
}

// Content is a file that is open for reading.
type Content interface {
	io.ReaderAt
	io.Closer
}

// executableID changes when the content of a file does.
type executableID struct {
	major, minor uint32
	ino, size    uint64
	mtime        unix.StatxTimestamp
}

var fortranExecutables = lru.New[executableID, bool](maxExecutables)

// ExecutableOf returns what a thread runs, as far as that can be read. openOwn opens a file of this mount: a daemon
// that is killed while it reads its own mount through the kernel never exits.
func (in *Inspector) ExecutableOf(thread uint32, openOwn func(ino uint64) Content) Executable {
	link := procPath(thread, "/exe")
	target, err := os.Readlink(link)
	var st unix.Statx_t
	if err != nil || unix.Statx(unix.AT_FDCWD, link, unix.AT_STATX_DONT_SYNC, unix.STATX_BASIC_STATS, &st) != nil {
		return Executable{}
	}
	x := Executable{Name: path.Base(strings.TrimSuffix(target, " (deleted)"))}
	id := executableID{st.Dev_major, st.Dev_minor, st.Ino, st.Size, st.Mtime}
	var known bool
	if x.Fortran, known = fortranExecutables.Get(id); known {
		return x
	}
	var content Content
	if id.major == in.Major && id.minor == in.Minor {
		content = openOwn(id.ino)
	} else if content, err = os.Open(link); err != nil {
		return x
	}
	defer content.Close()
	if x.Fortran, err = isFortran(content); err == nil {
		fortranExecutables.Add(id, x.Fortran)
	}
	return x
}

// isFortran looks for the symbols of gfortran's runtime. A stripped program has them only if it imports them.
func isFortran(content io.ReaderAt) (bool, error) {
	file, err := elf.NewFile(content)
	if err != nil {
		return false, err
	}
	isOfRuntime := func(s elf.Symbol) bool { return s.Name == "_gfortran_set_args" || s.Name == "_gfortran_st_open" }
	for _, table := range []func() ([]elf.Symbol, error){file.DynamicSymbols, file.Symbols} {
		symbols, err := table()
		if err != nil && err != elf.ErrNoSymbols {
			return false, err
		}
		if slices.ContainsFunc(symbols, isOfRuntime) {
			return true, nil
		}
	}
	return false, nil
}
