package acl

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
)

// shared is user::rwx user:7:rwx group::r-x mask::rw- other::r--.
var shared = ACL{{Owner, 7, 0}, {User, 7, 7}, {OwningGroup, 5, 0}, {Mask, 6, 0}, {Other, 4, 0}}

// The encoding is that of Linux: these bytes are from getfattr(1) on ext4.
func TestEncoding(t *testing.T) {
	linux := []byte("\x02\x00\x00\x00" + "\x01\x00\x07\x00\xff\xff\xff\xff" + "\x02\x00\x07\x00\x07\x00\x00\x00" +
		"\x04\x00\x05\x00\xff\xff\xff\xff" + "\x10\x00\x06\x00\xff\xff\xff\xff" + "\x20\x00\x04\x00\xff\xff\xff\xff")
	if l, err := Parse(linux); err != nil || !slices.Equal(l, shared) || !bytes.Equal(l.Encode(), linux) {
		t.Errorf("got %v, %v", l, err)
	}
	if len(Access) != len(StoredAccess) || len(Default) != len(StoredDefault) {
		t.Error("limits count the two names of an ACL differently")
	}
	if n := len(Access) + len(Default) + 2*(headerBytes+MaxEntries*entryBytes); n > eggs.MaxXattrBytes {
		t.Errorf("a directory may inherit %d bytes", n)
	}
}

// The error of a bad ACL names the cause.
func TestBadACLs(t *testing.T) {
	changed := func(i int, e Entry) []byte { return slices.Replace(slices.Clone(shared), i, i+1, e).Encode() }
	for cause, value := range map[string][]byte{
		"3 bytes":          {2, 0, 0},
		"43 bytes":         shared.Encode()[:43],
		"version is 1":     {1, 0, 0, 0},
		"unknown tag 0x3":  changed(1, Entry{3, 0, 0}),
		"unknown rights":   changed(1, Entry{User, 8, 7}),
		"entry 2 is out":   changed(1, shared[0]),
		"entry 3 is out":   changed(1, Entry{Group, 7, 7}),
		"names no user":    changed(1, Entry{User, 7, noID}),
		"lacks an entry":   shared[:4].Encode(),
		"has no mask":      changed(3, Entry{Group, 7, 7}),
		"the limit is 200": slices.Insert(slices.Clone(shared), 1, slices.Repeat(shared[1:2], 196)...).Encode(),
	} {
		want := eggs.Invalid
		if strings.Contains(cause, "limit") {
			want = eggs.TooLarge
		}
		if _, err := Parse(value); eggs.KindOf(err) != want || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: %v", cause, err)
		}
	}
}

// Shards store these results. The mount's tests compare them with the kernel's.
func TestModes(t *testing.T) {
	if shown, stored := shared.Mode(0o2000), shared.StoredMode(0o2000); shown != 0o2764 || stored != 0o2744 {
		t.Errorf("the modes are %o and %o", shown, stored)
	}
	want := ACL{{Owner, 6, 0}, {User, 7, 7}, {OwningGroup, 5, 0}, {Mask, 1, 0}, {Other, 0, 0}}
	if got := shared.Chmod(0o610); !slices.Equal(got, want) {
		t.Errorf("after chmod: %v", got)
	}
	minimal := ACL{{Owner, 7, 0}, {OwningGroup, 7, 0}, {Other, 0, 0}}
	for _, c := range []struct {
		parent, want ACL
		mode         uint32
	}{{nil, nil, 0o1600}, {minimal, nil, 0o1660}, {shared, shared.Chmod(0o664), 0o1664}} {
		if l, mode := c.parent.Inherit(0o1666, 0o077); !slices.Equal(l, c.want) || mode != c.mode {
			t.Errorf("inherited from %v: %v, %o", c.parent, l, mode)
		}
	}
}
