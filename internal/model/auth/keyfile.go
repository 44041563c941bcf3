package auth

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"eggsfs/eggs"
	"eggsfs/internal/durable"
)

// Text is the content of a key file. It is the secret: it goes nowhere else.
func (k *Key) Text() []byte {
	r := k.now.Load()
	if r.limited != nil {
		return r.limited.text()
	}
	var b bytes.Buffer
	write := func(magic string, list []*secret) {
		for _, s := range list {
			fmt.Fprintf(&b, "%s %s %s\n", magic, s.id, base64.StdEncoding.EncodeToString(s.seed[:]))
		}
	}
	b.WriteString("# EggsFS cluster key. Whoever can read this can do everything to the cluster.\n")
	write(keyMagic, r.secrets)
	if len(r.old) > 0 {
		b.WriteString("# Replaced. Nodes need it for files that were begun with it:\n")
		write(oldMagic, r.old)
	}
	return b.Bytes()
}

// ParseKey reads what Text prints. It fails with Kind Corrupt, saying which line.
func ParseKey(text []byte) (*Key, error) {
	bad := func(line int, what string) error {
		return eggs.E("auth.ParseKey", eggs.Corrupt, fmt.Sprintf("line %d: %s", line, what))
	}
	text, err := PlainText(text)
	if err != nil {
		return nil, eggs.E("auth.ParseKey", eggs.Corrupt, err.Error())
	}
	var secrets, old []*secret
	in := bufio.NewScanner(bytes.NewReader(text))
	for n := 1; in.Scan(); n++ {
		f := strings.Fields(in.Text())
		if len(f) == 0 || f[0] != oldMagic && f[0][0] == '#' {
			continue
		}
		if f[0] == limitedMagic && len(secrets) == 0 {
			k, wrong := parseLimited(f)
			if k == nil {
				return nil, bad(n, wrong)
			}
			return k, nil
		}
		s, wrong := parseSecret(f)
		switch {
		case wrong != "":
			return nil, bad(n, wrong)
		case len(secrets)+len(old) == maxKeys:
			return nil, bad(n, fmt.Sprintf("more than %d keys", maxKeys))
		case f[0] == oldMagic:
			old = append(old, s)
		default:
			secrets = append(secrets, s)
		}
	}
	if err := in.Err(); err != nil {
		return nil, eggs.E("auth.ParseKey", eggs.Corrupt, "not a key file: "+err.Error())
	}
	if len(secrets) == 0 {
		return nil, eggs.E("auth.ParseKey", eggs.Corrupt, "there is no key in it")
	}
	return keyOf(secrets, old, nil), nil
}

// parseSecret reads the fields of a line with a key. It returns a description of what is wrong.
func parseSecret(f []string) (*secret, string) {
	if f[0] != keyMagic && f[0] != oldMagic || len(f) != 3 {
		return nil, "not of the form \"" + keyMagic + " ID SECRET\""
	}
	b, err := base64.StdEncoding.DecodeString(f[2])
	if err != nil || len(b) != secretBytes {
		return nil, "the secret is not 32 bytes in base64; the line is cut or damaged"
	}
	s, err := secretOf([secretBytes]byte(b))
	if err != nil {
		return nil, err.Error()
	}
	if s.id != f[1] {
		return nil, "the secret does not belong to id " + f[1] + "; it is damaged"
	}
	return s, ""
}

// PlainText returns a text as UTF-8 without a byte-order mark. Editors and shells of Windows save such a mark, with
// UTF-8 or UTF-16.
func PlainText(b []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	lacksMark := len(text) >= 2 && (text[0] == 0) != (text[1] == 0)
	if err != nil || lacksMark {
		return nil, errors.New("it can't be decoded: save it as UTF-8, or as UTF-16 with a byte-order mark")
	}
	return bytes.TrimSuffix(text, []byte("\ufffd")), nil // an odd byte after UTF-16, as from echo >>
}

// LoadKey reads a key file. It fails with Kind NotExist when there is none,
// Permission when this user may not read it or too many others may, and Corrupt
// when it is no key file or is damaged.
func LoadKey(path string) (*Key, error) {
	fail := func(kind eggs.Kind, text string) error {
		return &eggs.Error{Op: "auth.LoadKey", Name: path, Kind: kind, Err: errors.New(text)}
	}
	f, err := os.Open(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fail(eggs.NotExist,
			"there is no key file; copy it from another node, or name it with --key-file")
	case errors.Is(err, fs.ErrPermission):
		return nil, fail(eggs.Permission, "this user may not read the key file")
	case err != nil:
		return nil, &eggs.Error{Op: "auth.LoadKey", Name: path, Kind: eggs.IO, Err: err}
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, &eggs.Error{Op: "auth.LoadKey", Name: path, Kind: eggs.IO, Err: err}
	}
	if !st.Mode().IsRegular() || st.Size() > maxKeyFile {
		return nil, fail(eggs.Corrupt, "this is not a key file")
	}
	if !modeAllowed(st.Mode(), onReadOnlyMount(f)) {
		return nil, fail(eggs.Permission, fmt.Sprintf("mode %04o lets other users use or change "+
			"the key; run: chmod 600 %s", st.Mode().Perm(), path))
	}
	text := make([]byte, st.Size())
	if n, err := f.ReadAt(text, 0); n != len(text) {
		return nil, &eggs.Error{Op: "auth.LoadKey", Name: path, Kind: eggs.IO, Err: err}
	}
	k, err := ParseKey(text)
	if err != nil {
		return nil, &eggs.Error{Op: "auth.LoadKey", Name: path, Err: err}
	}
	return k, nil
}

// modeAllowed reports whether a key file may have this mode. Docker and Kubernetes mount secrets read-only with mode
// 0444 or 0644. There chmod is impossible, and the mount is private to the container.
func modeAllowed(mode fs.FileMode, readOnlyMount bool) bool {
	if readOnlyMount {
		return mode.Perm()&0o022 == 0
	}
	return mode.Perm()&0o027 == 0
}

func onReadOnlyMount(f *os.File) bool {
	var st unix.Statfs_t
	return unix.Fstatfs(int(f.Fd()), &st) == nil && st.Flags&unix.ST_RDONLY != 0
}

// CreateKey makes a key and its file, mode 0600, durable before it returns. It fails with
// Kind Exist when the file is there already.
func CreateKey(path string) (*Key, error) {
	k, err := NewKey()
	if err != nil {
		return nil, err
	}
	if err := k.Create(path); err != nil {
		return nil, err
	}
	return k, nil
}

// Create writes the key to a new file, as CreateKey does.
func (k *Key) Create(path string) error {
	fail := func(kind eggs.Kind, err error) error {
		return &eggs.Error{Op: "auth.CreateKey", Name: path, Kind: kind, Err: err}
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	switch {
	case errors.Is(err, fs.ErrExist):
		return fail(eggs.Exist, err)
	case errors.Is(err, fs.ErrPermission):
		return fail(eggs.Permission, err)
	case err != nil:
		return fail(eggs.IO, err)
	}
	_, err = f.Write(k.Text())
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = durable.SyncDir(filepath.Dir(path))
	}
	if err != nil {
		return fail(eggs.IO, errors.Join(err, os.Remove(path)))
	}
	return nil
}

// Save replaces the content of a key's file. It keeps the file's mode and owner. After a crash the file has either the
// old or the new content. In a directory that can't be written, as /etc is for a node's user, that is as good as the
// disk: the file is shorter than a page, which is overwritten.
func (k *Key) Save(path string) (err error) {
	defer func() {
		if err != nil {
			kind := eggs.IO
			if errors.Is(err, fs.ErrPermission) {
				kind = eggs.Permission
			}
			err = &eggs.Error{Op: "auth.SaveKey", Name: path, Kind: kind, Err: fmt.Errorf(
				"the key file can't be replaced: %w", err)}
		}
	}()
	at, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	is, err := os.Stat(at)
	if err != nil {
		return err
	}
	created := false
	err = durable.Replace(at, k.Text(), func(f *os.File) error {
		created = true
		owner := is.Sys().(*syscall.Stat_t)
		if err := f.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
			return err
		}
		return f.Chmod(is.Mode().Perm())
	})
	isRefused := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
	if isRefused && !created {
		return overwrite(at, k.Text(), int(is.Size()))
	}
	return err
}

// overwrite writes text over the size bytes of a file, at once. What the old text is longer becomes empty lines.
func overwrite(path string, text []byte, size int) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if more := size - len(text); more > 0 {
		text = append(text, bytes.Repeat([]byte{'\n'}, more)...)
	}
	_, err = f.WriteAt(text, 0)
	return errors.Join(err, f.Sync(), f.Close())
}
