package transfer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/internal/display"
	"eggsfs/internal/model/acl"
)

// The extended attributes that hold ACLs, on both sides in the format of Linux.
const accessACL, defaultACL = client.AccessACL, client.DefaultACL

func quote(s string) string { return display.Quote(s) }

// isPortable reports whether an extended attribute exists on both sides. Mounts show no others, and the others of a
// local file belong to its machine, like security labels.
func isPortable(name string) bool { return strings.HasPrefix(name, "user.") || acl.IsName(name) }

// lustreXattrs are those in which Lustre keeps a file's layout and identity, besides its namespace "lustre.".
var lustreXattrs = []string{
	"trusted.lov", "trusted.lma", "trusted.lmv", "trusted.dmv", "trusted.link", "trusted.fid", "trusted.som",
	"trusted.hsm", "trusted.version", "trusted.dataver", "trusted.projid", "trusted.lfsck_namespace",
}

// isSkipped reports whether an extended attribute is one that the source's system gives to every file, and that means
// nothing elsewhere. It is counted, and neither copied nor compared.
func isSkipped(name string) bool {
	return name == "security.selinux" || strings.HasPrefix(name, "lustre.") || slices.Contains(lustreXattrs, name)
}

var errNamespace = refusal{errors.New("EggsFS supports only user.* attributes and ACLs")}

// xattrName names an extended attribute in a message.
func xattrName(name string) string {
	switch name {
	case accessACL:
		return "ACL"
	case defaultACL:
		return "default ACL"
	}
	return "extended attribute " + quote(name)
}

// isPrivileged reports whether a file runs with other rights than those of its caller.
func isPrivileged(a *attrs) bool { return a.mode&(syscall.S_ISUID|syscall.S_ISGID) != 0 }

// setPlain sets what a copy without Options.Preserve keeps.
func setPlain(ctx context.Context, n inode, want *attrs) error {
	return errorAt(n.attrs().path, n.setModeAndTimes(ctx, want.mode, time.Time{}, want.mtime))
}

// errorAt adds the path to the error of a setter. Those of this machine may have it already.
func errorAt(path string, err error) error {
	if _, local := errors.AsType[*fs.PathError](err); local {
		return err
	}
	return fspath.ErrorAt(path, err)
}

// preserve gives an inode the attributes want, and returns those that it cannot have. Neither a step nor the result
// grants anybody but the owner more than want does. So a file that cannot have its owner, its group or its ACL loses
// the permissions that depend on them.
func preserve(ctx context.Context, n inode, want *attrs) (losses, error) {
	p := preserver{n: n, have: *n.attrs(), want: want, mode: want.mode}
	for _, step := range []func(context.Context) error{p.restrict, p.setOwner, p.setXattrs, p.setModeAndTimes} {
		if err := step(ctx); err != nil {
			return p.lost, errorAt(p.have.path, err)
		}
	}
	return p.lost, nil
}

// preserver has the steps of preserve.
type preserver struct {
	n         inode
	have      attrs
	want      *attrs
	mode      uint32 // the final one
	groupLost bool
	lost      losses
}

// restrict leaves access to the owner only, if the owner, the group or the ACL is about to change.
func (p *preserver) restrict(ctx context.Context) error {
	private := p.have.mode & p.want.mode & 0o700
	if p.have.isSymlink() || p.have.mode == private || sameOwnerAndACL(&p.have, p.want) {
		return nil
	}
	return new(losses).note("", p.n.setModeAndTimes(ctx, private, time.Time{}, time.Time{})) // it recurs at the end
}

func (p *preserver) setOwner(ctx context.Context) error {
	have, want := &p.have, p.want
	if have.uid == want.uid && have.gid == want.gid {
		return nil
	}
	refused := p.n.chown(ctx, want.uid, want.gid)
	if _, ok := errors.AsType[refusal](refused); !ok {
		return refused
	}
	if have.uid != want.uid {
		p.lost.addValue("owner", fmt.Sprint(want.uid), refused)
		p.mode &^= syscall.S_ISUID
	}
	if have.gid != want.gid && (have.uid == want.uid || p.n.chown(ctx, have.uid, want.gid) != nil) {
		p.lost.addValue("group", fmt.Sprint(want.gid), refused)
		p.mode, p.groupLost = withoutGroup(WithoutACL(p.mode, want.xattrs[accessACL])), true
	}
	return nil
}

// setXattrs removes the surplus attributes, such as inherited ACLs. It sets ACLs first, since space is limited.
func (p *preserver) setXattrs(ctx context.Context) error {
	have, want := maps.Clone(p.have.xattrs), maps.Clone(p.want.xattrs)
	for _, name := range []string{accessACL, defaultACL} {
		if _, ok := want[name]; ok && p.groupLost {
			p.lost.add(xattrName(name), errors.New("it would apply to another group"))
			delete(want, name)
		}
	}
	remove := func(name string) error {
		err := p.n.removeXattr(ctx, name)
		if err != nil && name == accessACL { // its entries must stay masked
			p.mode &^= 0o070
		}
		return p.lost.note("absence of the "+xattrName(name), err)
	}
	names := changedXattrs(have, want)
	for _, name := range names {
		if _, there := have[name]; there { // also an old value, which must not stay if the new one is refused
			if err := remove(name); err != nil {
				return err
			}
		}
	}
	for _, name := range names { // sorted, so system.* precedes user.*
		value, wanted := want[name]
		if !wanted {
			continue
		}
		err := p.n.setXattr(ctx, name, value)
		if err != nil && name == accessACL {
			p.mode = WithoutACL(p.mode, value)
		}
		if err := p.lost.note(xattrName(name), err); err != nil {
			return err
		}
	}
	return nil
}

func (p *preserver) setModeAndTimes(ctx context.Context) error {
	want := p.want
	if p.mode != want.mode && !want.isSymlink() {
		p.lost = append(p.lost, lostAttr{
			cause: "mode (reduced, so that nobody gains access)",
			text:  fmt.Sprintf("mode %04o (reduced to %04o, so that nobody gains access)", want.mode, p.mode),
		})
	}
	if err := p.n.setModeAndTimes(ctx, p.mode, want.atime, want.mtime); err != nil {
		return p.lost.note("mode and times", err)
	}
	got := p.n.attrs() // file systems clamp times and clear the set-group-id bit without an error
	if got.mode != p.mode && !want.isSymlink() {
		p.lost.addAltered("mode", fmt.Sprintf("%04o", p.mode), fmt.Sprintf("%04o", got.mode))
	}
	if !got.mtime.Equal(want.mtime) {
		p.lost.addAltered("modification time", timeText(want.mtime), timeText(got.mtime))
	}
	if !got.atime.Equal(want.atime) {
		p.lost.addAltered("access time", timeText(want.atime), timeText(got.atime))
	}
	return nil
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// changedXattrs returns the sorted names of the extended attributes in which a copy differs from its source. A copy may
// have more of those that are not portable, and lack those that are skipped.
func changedXattrs(have, want map[string][]byte) (names []string) {
	for name, value := range want {
		if old, there := have[name]; !there || !bytes.Equal(old, value) {
			names = append(names, name)
		}
	}
	for name := range have {
		if _, wanted := want[name]; !wanted && isPortable(name) {
			names = append(names, name)
		}
	}
	names = slices.DeleteFunc(names, isSkipped)
	slices.Sort(names)
	return names
}

func sameOwnerAndACL(a, b *attrs) bool {
	return a.uid == b.uid && a.gid == b.gid && bytes.Equal(a.xattrs[accessACL], b.xattrs[accessACL])
}

func samePermissions(a, b *attrs) bool { return a.mode == b.mode && sameOwnerAndACL(a, b) }

// WithoutACL returns the mode for a file that loses its access ACL, which may be nil. The group bits were the mask, and
// the users and groups that the ACL names become part of the owning group or of the others.
func WithoutACL(mode uint32, value []byte) uint32 {
	const header, entry = 4, 8 // bytes; acl.Parse refuses the ACLs that are lost for their size
	mask := mode >> 3 & 7
	for i := header; i+entry <= len(value); i += entry {
		denied := 7 &^ (uint32(binary.LittleEndian.Uint16(value[i+2:])) & mask)
		switch acl.Tag(binary.LittleEndian.Uint16(value[i:])) {
		case acl.User:
			mode &^= denied<<3 | denied
		case acl.OwningGroup:
			mode &^= denied << 3
		case acl.Group:
			mode &^= denied
		}
	}
	return mode
}

// withoutGroup returns the mode for a file that gets another group. Its members and the others get what both had.
func withoutGroup(mode uint32) uint32 {
	both := mode & (mode >> 3) & 7
	return mode&^(syscall.S_ISGID|0o077) | both<<3 | both
}
