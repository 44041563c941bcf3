package fuse

import (
	"testing"

	"eggsfs/internal/testing/needs"
)

// TestFortranNoticesRefusedWrite: a Fortran program that appended to a finished write-once file, or rewrote a stream
// file, changed nothing and exited with 0. It still reads its input, and replaces its output if it says so. The
// executable may be static, stripped, or on the mount.
func TestFortranNoticesRefusedWrite(t *testing.T) {
	needs.Programs(t, "gfortran")
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	r.sh(`cd ` + t.TempDir() + `; cat >p.f90 <<'END'
character(9) :: how, text
call get_command_argument(1, how)
open(9, file='input'); read(9, *) text
if (how == 'append') open(10, file='out', position='append')
if (how == 'writeonly') open(10, file='out', position='append', action='write')
if (how == 'stream') open(10, file='out', access='stream', form='formatted')
if (how == 'replace') open(10, file='out', status='replace')
write(10, '(a)') trim(text)
end
END
		gfortran -s -o dynamic p.f90; gfortran -static-libgfortran -o static p.f90; cp dynamic "$D/own"
		programs="$PWD/dynamic $PWD/static ./own"; cd "$D"; echo new >"$O/input"
		for p in $programs; do
			rm -f out; echo old >"$O/out"
			for how in append writeonly stream; do
				if $p $how; then echo "$p $how has succeeded"; exit 1; fi
			done
			test "$(cat out)" = old; $p replace; test "$(cat out)" = new
		done`)
}

// TestOpenIsRefusedByExecutable: aria2 ignores a refused write, too. A program that has only loaded gfortran's library
// may open the file: zipfile would otherwise replace it.
func TestOpenIsRefusedByExecutable(t *testing.T) {
	needs.PythonModule(t, "numpy")
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	r.sh(`aria2=` + t.TempDir() + `/aria2c; cp /bin/bash $aria2; echo old >"$O/f"
		if $aria2 -c 'exec 3<>f'; then exit 1; fi
		/usr/bin/python3 -c 'import ctypes, numpy; ctypes.CDLL("libgfortran.so.5"); open("f", "r+b")'
		$aria2 -c 'echo new >f'`)
	r.reads("f", "new\n")
}

// TestOverlayNeedsChangeableDirectory: through fuse-overlayfs, `echo x >> f` succeeded and added nothing.
func TestOverlayNeedsChangeableDirectory(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	overlay := t.TempDir() + "/fuse-overlayfs"
	newTestMount(t).sh(`cp /bin/bash ` + overlay + `; echo old >"$O/f"
		for open in '>f' '<>f'; do
			if ` + overlay + ` -c "exec 3$open"; then exit 1; fi
		done
		` + overlay + ` -c 'echo new >new'
		test "$(` + overlay + ` -c 'read line <f; echo $line')" = old`)
	newChangeable(t).sh(overlay + ` -c 'echo one >f; exec 3<>f'`)
}

// TestFishSeesNoFUSE: fish does not lock its history if statfs(2) shows a FUSE mount.
func TestFishSeesNoFUSE(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	newTestMount(t).sh(`fish=` + t.TempDir() + `/fish; cp "$(command -v stat)" $fish; stat -f .
		if $fish -f .; then exit 1; fi`)
}
