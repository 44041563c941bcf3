package fsnode

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"eggsfs/internal/display"
	"eggsfs/internal/model/acl"
)

// IsPortable reports whether an extended attribute exists on both sides. Mounts show no others, and the others of a
// local file belong to its machine, like security labels.
func IsPortable(name string) bool { return strings.HasPrefix(name, "user.") || acl.IsName(name) }

// lustreXattrs are those in which Lustre keeps a file's layout and identity, besides its namespace "lustre.".
var lustreXattrs = []string{
	"trusted.lov", "trusted.lma", "trusted.lmv", "trusted.dmv", "trusted.link", "trusted.fid", "trusted.som",
	"trusted.hsm", "trusted.version", "trusted.dataver", "trusted.projid", "trusted.lfsck_namespace",
}

// IsSkipped reports whether an extended attribute is one that the source's system gives to every file, and that means
// nothing elsewhere. It is counted, and neither copied nor compared.
func IsSkipped(name string) bool {
	return name == "security.selinux" || strings.HasPrefix(name, "lustre.") || slices.Contains(lustreXattrs, name)
}

// ErrNamespace refuses an extended attribute that is not portable.
var ErrNamespace = Refusal{Cause: errors.New("EggsFS supports only user.* attributes and ACLs")}

// XattrName names an extended attribute in a message.
func XattrName(name string) string {
	switch name {
	case acl.Access:
		return "ACL"
	case acl.Default:
		return "default ACL"
	}
	return "extended attribute " + display.Quote(name)
}

// Preserve gives an inode the attributes want, and returns those that it cannot have. Neither a step nor the result
// grants anybody but the owner more than want does. So a file that cannot have its owner, its group or its ACL loses
// the permissions that depend on them. Its errors are those of the setters.
func Preserve(ctx context.Context, n Inode, want *Attrs) (Losses, error) {
	p := preserver{n: n, have: *n.Attrs(), want: want, mode: want.Mode}
	for _, step := range []func(context.Context) error{p.restrict, p.setOwner, p.setXattrs, p.setModeAndTimes} {
		if err := step(ctx); err != nil {
			return p.lost, err
		}
	}
	return p.lost, nil
}

// PreserveOrKeepPrivate is Preserve for an inode that the caller has created, and to which only its owner has access.
// If it cannot have its owner, its group or its ACL, it keeps its mode. It gets its times only if it has all else, so
// they show that it is complete. Each loss has a Refusal: a value that the file system rounds is none.
func PreserveOrKeepPrivate(ctx context.Context, n Inode, want *Attrs) (Losses, error) {
	p := preserver{n: n, have: *n.Attrs(), want: want, strict: true}
	if err := p.setOwner(ctx); err != nil {
		return p.lost, err
	}
	if err := p.setXattrs(ctx); err != nil || p.private {
		return p.lost, err
	}
	if p.lost != nil {
		return p.lost, n.SetModeAndTimes(ctx, want.Mode, time.Time{}, time.Time{})
	}
	return nil, n.SetModeAndTimes(ctx, want.Mode, want.Atime, want.Mtime)
}

// preserver has the steps of Preserve.
type preserver struct {
	n         Inode
	have      Attrs
	want      *Attrs
	mode      uint32 // the final one
	groupLost bool
	lost      Losses
	strict    bool // for PreserveOrKeepPrivate
	private   bool // with strict: the owner, the group or the ACL is lost
}

// restrict leaves access to the owner only, if the owner, the group or the ACL is about to change.
func (p *preserver) restrict(ctx context.Context) error {
	private := p.have.Mode & p.want.Mode & 0o700
	if p.have.IsSymlink() || p.have.Mode == private || SameOwnerAndACL(&p.have, p.want) {
		return nil
	}
	return new(Losses).note("", p.n.SetModeAndTimes(ctx, private, time.Time{}, time.Time{})) // it recurs at the end
}

func (p *preserver) setOwner(ctx context.Context) error {
	have, want := &p.have, p.want
	if have.UID == want.UID && have.GID == want.GID {
		return nil
	}
	refused := p.n.Chown(ctx, want.UID, want.GID)
	if _, ok := errors.AsType[Refusal](refused); !ok {
		return refused
	}
	if p.strict {
		p.private = true
		return p.lost.note("owner", refused)
	}
	if have.UID != want.UID {
		p.lost.AddValue("owner", fmt.Sprint(want.UID), refused)
		p.mode &^= syscall.S_ISUID
	}
	if have.GID != want.GID && (have.UID == want.UID || p.n.Chown(ctx, have.UID, want.GID) != nil) {
		p.lost.AddValue("group", fmt.Sprint(want.GID), refused)
		p.mode, p.groupLost = withoutGroup(WithoutACL(p.mode, want.Xattrs[acl.Access])), true
	}
	return nil
}

// setXattrs removes the surplus attributes, such as inherited ACLs. It sets ACLs first, since space is limited.
func (p *preserver) setXattrs(ctx context.Context) error {
	have, want := maps.Clone(p.have.Xattrs), maps.Clone(p.want.Xattrs)
	for _, name := range []string{acl.Access, acl.Default} {
		if _, ok := want[name]; ok && p.groupLost {
			p.lost.Add(XattrName(name), errors.New("it would apply to another group"))
			delete(want, name)
		}
	}
	if p.private { // the ACL would set the mode
		delete(want, acl.Access)
	}
	remove := func(name string) error {
		err := p.n.RemoveXattr(ctx, name)
		if err != nil && name == acl.Access { // its entries must stay masked
			p.mode &^= 0o070
		}
		return p.lost.note("absence of the "+XattrName(name), err)
	}
	names := ChangedXattrs(have, want)
	if p.strict { // none is skipped
		names = slices.Sorted(maps.Keys(want))
	}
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
		err := p.n.SetXattr(ctx, name, value)
		if err != nil && name == acl.Access {
			p.mode = WithoutACL(p.mode, value)
			p.private = p.strict
		}
		if err := p.lost.note(XattrName(name), err); err != nil {
			return err
		}
	}
	return nil
}

func (p *preserver) setModeAndTimes(ctx context.Context) error {
	want := p.want
	if p.mode != want.Mode && !want.IsSymlink() {
		p.lost = append(p.lost, Loss{
			Cause: "mode (reduced, so that nobody gains access)",
			Text:  fmt.Sprintf("mode %04o (reduced to %04o, so that nobody gains access)", want.Mode, p.mode),
		})
	}
	if err := p.n.SetModeAndTimes(ctx, p.mode, want.Atime, want.Mtime); err != nil {
		return p.lost.note("mode and times", err)
	}
	got := p.n.Attrs() // file systems clamp times and clear the set-group-id bit without an error
	if got.Mode != p.mode && !want.IsSymlink() {
		p.lost.addAltered("mode", fmt.Sprintf("%04o", p.mode), fmt.Sprintf("%04o", got.Mode))
	}
	if !got.Mtime.Equal(want.Mtime) {
		p.lost.addAltered("modification time", TimeText(want.Mtime), TimeText(got.Mtime))
	}
	if !got.Atime.Equal(want.Atime) {
		p.lost.addAltered("access time", TimeText(want.Atime), TimeText(got.Atime))
	}
	return nil
}

// TimeText formats a time for a message.
func TimeText(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// ChangedXattrs returns the sorted names of the extended attributes in which a copy differs from its source. A copy may
// have more of those that are not portable, and lack those that are skipped.
func ChangedXattrs(have, want map[string][]byte) (names []string) {
	for name, value := range want {
		if old, there := have[name]; !there || !bytes.Equal(old, value) {
			names = append(names, name)
		}
	}
	for name := range have {
		if _, wanted := want[name]; !wanted && IsPortable(name) {
			names = append(names, name)
		}
	}
	names = slices.DeleteFunc(names, IsSkipped)
	slices.Sort(names)
	return names
}

// SameOwnerAndACL compares the owners, the groups and the access ACLs.
func SameOwnerAndACL(a, b *Attrs) bool {
	return a.UID == b.UID && a.GID == b.GID && bytes.Equal(a.Xattrs[acl.Access], b.Xattrs[acl.Access])
}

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

// Loss is an attribute that a copy of one file lacks.
type Loss struct {
	Cause   string  // the attribute and why it is lost, in words that fit all files
	Text    string  // the same with this file's values
	Refusal Refusal // of the setter, if that is the whole reason
}

// Losses lists what a copy of one file lacks, and why.
type Losses []Loss

func (l Losses) String() string {
	var texts []string
	for _, x := range l {
		texts = append(texts, x.Text)
	}
	return strings.Join(texts, "; ")
}

// Add adds an attribute, and the reason for its loss.
func (l *Losses) Add(what string, why error) {
	text := fmt.Sprintf("%s (%v)", what, why)
	*l = append(*l, Loss{Cause: text, Text: text})
}

// AddValue is Add for an attribute whose value is worth naming.
func (l *Losses) AddValue(what, value string, why error) {
	*l = append(*l, Loss{
		Cause: fmt.Sprintf("%s (%v)", what, why),
		Text:  fmt.Sprintf("%s %s (%v)", what, value, why),
	})
}

// addAltered adds an attribute that was set to want without an error, and reads as got.
func (l *Losses) addAltered(what, want, got string) {
	*l = append(*l, Loss{
		Cause: what + " (the destination stores another value)",
		Text:  fmt.Sprintf("%s %s (stored as %s)", what, want, got),
	})
}

// note adds a refusal to the list. It returns other errors.
func (l *Losses) note(what string, err error) error {
	r, refused := errors.AsType[Refusal](err)
	if !refused {
		return err
	}
	l.Add(what, err)
	(*l)[len(*l)-1].Refusal = r
	return nil
}
