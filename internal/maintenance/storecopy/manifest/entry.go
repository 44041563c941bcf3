package manifest

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"
	"syscall"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/model/fileattr"
)

// Text is a string of any bytes, which JSON could not carry as they are.
type Text string

// MarshalText implements encoding.TextMarshaler.
func (t Text) MarshalText() ([]byte, error) {
	out := make([]byte, 0, len(t))
	for _, c := range []byte(t) {
		if c < ' ' || c > '~' || c == '%' {
			out = fmt.Appendf(out, "%%%02X", c)
		} else {
			out = append(out, c)
		}
	}
	return out, nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Text) UnmarshalText(text []byte) error {
	plain, err := url.PathUnescape(string(text))
	*t = Text(plain)
	return err
}

// Compare orders paths, so that a directory is directly followed by its contents.
func Compare(a, b Text) int {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i] == '/':
			return -1
		case b[i] == '/':
			return 1
		default:
			return cmp.Compare(a[i], b[i])
		}
	}
	return cmp.Compare(len(a), len(b))
}

// Split returns the directory and the last name of a path.
func Split(path Text) (dir Text, name string) {
	i := strings.LastIndexByte(string(path), '/')
	return path[:max(i, 0)], string(path[i+1:])
}

// Below reports whether a path is in a directory other than the root, at any depth.
func Below(path, dir Text) bool {
	return len(path) > len(dir) && path[len(dir)] == '/' && path[:len(dir)] == dir
}

// Within reports whether a path is dir, or in it at any depth. dir may be the root.
func Within(path, dir Text) bool { return dir == "" || path == dir || Below(path, dir) }

// Place says where the object of an entry is.
type Place string

// The places. Each is also a directory of the store.
const (
	Tree  Place = "tree"
	Next  Place = "next"
	Other Place = "other"
)

// Dir returns the prefix of the keys in a place.
func (p Place) Dir() string { return string(p) + "/" }

// Xattr is an extended attribute.
type Xattr struct {
	Name  Text   `json:"name"`
	Value []byte `json:"value,omitempty"`
}

// Content describes the object of an entry.
type Content struct {
	Size   int64  `json:"size,omitempty"`
	SHA256 string `json:"sha256,omitempty"`
	Place  Place  `json:"place,omitempty"`
	Run    string `json:"run,omitempty"`
}

// Entry is one name of the tree. The package comment describes its fields.
type Entry struct {
	Path      Text    `json:"path,omitempty"`
	Mode      uint32  `json:"mode"`
	UID       uint32  `json:"uid,omitempty"`
	GID       uint32  `json:"gid,omitempty"`
	Mtime     int64   `json:"mtime,omitempty"`
	Xattrs    []Xattr `json:"xattrs,omitempty"`
	Target    Text    `json:"target,omitempty"`
	Device    uint32  `json:"device,omitempty"`
	Inode     uint64  `json:"inode,omitempty,string"`
	Linked    bool    `json:"linked,omitempty"`
	Stub      uint64  `json:"stub,omitempty,string"`
	Policies  []byte  `json:"policies,omitempty"`
	Effective []byte  `json:"effective,omitempty"`
	Volume    bool    `json:"volume,omitempty"`
	Content
	Problem  string `json:"problem,omitempty"`
	Outdated bool   `json:"outdated,omitempty"`

	Parent eggs.InodeID `json:"-"` // its directory at the source, for a run's own use
}

// Type returns the S_IFMT bits of the mode.
func (e *Entry) Type() uint32 { return e.Mode & syscall.S_IFMT }

// Permissions returns the other bits of the mode.
func (e *Entry) Permissions() uint32 { return e.Mode & 0o7777 }

// IsDir reports whether the entry is a directory.
func (e *Entry) IsDir() bool { return e.Type() == syscall.S_IFDIR }

// IsRegular reports whether the entry is a regular file.
func (e *Entry) IsRegular() bool { return e.Type() == syscall.S_IFREG }

// IsSymlink reports whether the entry is a symlink.
func (e *Entry) IsSymlink() bool { return e.Type() == syscall.S_IFLNK }

// Special returns the type of a FIFO, a socket or a device node, and the zero value for all else.
func (e *Entry) Special() eggs.Special {
	if e.IsDir() || e.IsRegular() || e.IsSymlink() {
		return eggs.Special{}
	}
	return eggs.Special{Type: e.Type(), Device: e.Device}
}

// HasObject reports whether the store has an object for the entry, which may be nil.
func (e *Entry) HasObject() bool { return e != nil && e.Place != "" }

func (e *Entry) suffix() string {
	if e.IsSymlink() {
		return objects.LinkSuffix
	}
	return ""
}

// FitsTree reports whether the entry's path can be a key.
func (e *Entry) FitsTree() bool { return objects.Representable(string(e.Path), e.suffix()) }

// KeyIn returns the key that the entry's object has in a place.
func (e *Entry) KeyIn(p Place) string {
	if p == Other {
		return p.Dir() + sumOf([]byte(e.Run+"/"+string(e.Path)))
	}
	return p.Dir() + objects.Key(string(e.Path)) + e.suffix()
}

// Keys returns where the entry's object may be. The first is its usual key between runs.
func (e *Entry) Keys() []string {
	switch {
	case !e.HasObject():
		return nil
	case e.Place == Next:
		return []string{e.KeyIn(Tree), e.KeyIn(Next), e.KeyIn(Other)}
	}
	return []string{e.KeyIn(e.Place)}
}

func sumOf(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

func isSum(s string) bool {
	sum, err := hex.DecodeString(s)
	return err == nil && len(sum) == sha256.Size
}

// Subject is what the S3 gateway's stamps among the entry's attributes hold for, as in an exported tree.
func (e *Entry) Subject() fileattr.Subject {
	if e.IsDir() {
		return fileattr.Exported(0, 0)
	}
	return fileattr.Exported(e.Size, eggs.Time(e.Mtime))
}
