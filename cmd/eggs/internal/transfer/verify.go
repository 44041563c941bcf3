package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"strings"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"eggsfs/internal/maintenance/fsnode"
)

// Verification says what was compared.
type Verification struct {
	Files, Directories int64 // Files has each name that is no directory
	Bytes              int64 // of content, once for all hard links of a file
	Skipped            int64 // extended attributes that were not compared: see Reporter.Skipped
	Passed             bool  // nothing differs, and everything could be read
}

// comparison is a running verification of a copy. It stands in for the copy's Failures, to see whether any occur.
type comparison struct {
	Failures
	copy *copier

	files, directories, bytes, skipped atomic.Int64
	failed                             atomic.Bool
}

func (c *comparison) Add(ctx context.Context, err error) {
	if err != nil {
		c.failed.Store(true)
	}
	c.Failures.Add(ctx, err)
}

// verify reads the sources and their copies again, and reports each file that differs. Names that only the destination
// has are failures only with Options.Delete.
func (t *copier) verify(ctx context.Context, plans []plan) {
	t.files.SetLimit(copyFiles) // each holds two buffers
	s := &cluster{tree: t.VerifyWith, verifies: true}
	c := &comparison{Failures: t.Failures, copy: t}
	t.Failures = c
	var jobs []job
	for _, p := range plans {
		j := p(s)
		jobs = append(jobs, j)
		c.verifyEntry(ctx, j.from, j.name, target{dir: j.to})
	}
	t.reportSurplus(ctx, jobs)
	t.wait()
	t.reportLosses(ctx)
	if !t.Failures.Ended(ctx) {
		t.Verified(Verification{
			Files: c.files.Load(), Directories: c.directories.Load(), Bytes: c.bytes.Load(), Skipped: c.skipped.Load(),
			Passed: !c.failed.Load(),
		})
	}
}

func (c *comparison) verifyEntry(ctx context.Context, e fsnode.Entry, name string, to target) {
	switch {
	case c.copy.isExcluded(to.d, name, e.IsDir):
	case e.IsDir:
		c.copy.folder(ctx, to.d, c.copy.pathIn(to.d, name), func(d *copiedDir) (func() error, error) {
			return nil, c.verifyDir(ctx, e, name, to, d)
		})
	default:
		c.copy.file(ctx, to.d, func() error { return c.verifyFile(ctx, e, name, to) })
	}
}

// openCopy opens the copy of a source. It fails unless that has the same type.
func openCopy(ctx context.Context, source *fsnode.Attrs, dir fsnode.Node, name string) (fsnode.Node, error) {
	n, err := dir.Open(ctx, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, errDiffers(dir.PathOf(name), source, []string{"it is missing"})
	case err == nil && n.Attrs().Kind != source.Kind:
		n.Close()
		return nil, errDiffers(dir.PathOf(name), source, []string{
			fmt.Sprintf("it is a %s, not a %s", kindNames[n.Attrs().Kind], kindNames[source.Kind]),
		})
	}
	return n, err
}

var kindNames = map[uint32]string{
	syscall.S_IFREG: "regular file", syscall.S_IFDIR: "directory", syscall.S_IFLNK: "symlink", syscall.S_IFIFO: "FIFO",
	syscall.S_IFSOCK: "socket", syscall.S_IFCHR: "character device", syscall.S_IFBLK: "block device",
}

// errDiffers returns nil if there are no differences.
func errDiffers(path string, source *fsnode.Attrs, differences []string) error {
	if len(differences) == 0 {
		return nil
	}
	return fmt.Errorf("%s: differs from %s: %s", quote(path), quote(source.Path), strings.Join(differences, "; "))
}

func (c *comparison) verifyDir(ctx context.Context, e fsnode.Entry, name string, to target, d *copiedDir) error {
	from, err := openSource(ctx, e)
	if from == nil {
		return err
	}
	d.hold(from)
	if name != "." && c.copy.direction.checkSource(from) != nil { // the copy has reported it
		return nil
	}
	dir, err := openCopy(ctx, from.Attrs(), to.dir, name)
	if err != nil {
		return err
	}
	d.hold(dir)
	c.directories.Add(1)
	if have, want := dir.Attrs(), from.Attrs(); c.copy.Preserve {
		c.copy.Failures.Add(ctx, errDiffers(have.Path, want, c.compareAttrs(ctx, have, want)))
	}
	return c.copy.eachEntry(ctx, from, func(e fsnode.Entry) { c.verifyEntry(ctx, e, e.Name, target{dir: dir, d: d}) })
}

func (c *comparison) verifyFile(ctx context.Context, e fsnode.Entry, name string, to target) error {
	from, err := openSource(ctx, e)
	if from == nil {
		return err
	}
	defer from.Close()
	if c.copy.wanted(from) == nil {
		return nil
	}
	want, g := from.Attrs(), &linkGroup{}
	if c.copy.Preserve && want.Links > 1 {
		var leave func()
		g, leave = c.copy.links.enter(want, "")
		defer leave()
	}
	n, err := openCopy(ctx, want, to.dir, name)
	if err != nil {
		return err
	}
	defer n.Close()
	c.files.Add(1)
	have := n.Attrs()
	var differences []string
	switch g.copy {
	case have.ID: // it was compared under another name
		return nil
	case fsnode.FileID{}:
		g.copy, g.path = have.ID, have.Path
	default:
		differences = append(differences, "it is not a hard link to "+quote(g.path))
	}
	if c.copy.Preserve {
		if have.Links != want.Links {
			links := difference{"link count", fmt.Sprintf("is %d, not %d", have.Links, want.Links)}
			differences = append(differences, c.describe(ctx, have.Path, links)...)
		}
		differences = append(differences, c.compareAttrs(ctx, have, want)...)
	}
	inContent, err := c.contentDifference(ctx, n, from)
	if inContent != "" {
		differences = append(differences, inContent)
	}
	if err != nil {
		c.copy.Failures.Add(ctx, err)
	}
	return errDiffers(have.Path, want, differences)
}

// compareAttrs is attrDifferences without the extended attributes that no copy can have. These are losses, which are
// reported once for each cause.
func (c *comparison) compareAttrs(ctx context.Context, have, want *fsnode.Attrs) []string {
	var lost fsnode.Losses
	portable := *want
	portable.Xattrs = maps.Clone(want.Xattrs)
	for name := range want.Xattrs {
		if fsnode.IsSkipped(name) {
			c.skipped.Add(1)
		} else if _, there := have.Xattrs[name]; !there && !fsnode.IsPortable(name) {
			c.failed.Store(true)
			lost.Add(fsnode.XattrName(name), fsnode.ErrNamespace)
			delete(portable.Xattrs, name)
		}
	}
	c.copy.report(ctx, have.Path, lost)
	return c.describe(ctx, have.Path, attrDifferences(have, &portable)...)
}

// difference is an attribute in which a copy differs from its source.
type difference struct{ what, how string }

// describe returns the texts of a file's differences. It only counts those in an attribute that the copy has reported
// as lost, since a line for each file would hide a difference in content.
func (c *comparison) describe(ctx context.Context, path string, all ...difference) (texts []string) {
	for _, d := range all {
		text := d.what + " " + d.how
		if !c.copy.losses.hasLost(d.what) {
			texts = append(texts, text)
			continue
		}
		c.failed.Store(true)
		lost := fsnode.Loss{Cause: d.what + " (--verify finds a difference)", Text: "--verify: " + text}
		c.copy.report(ctx, path, fsnode.Losses{lost})
	}
	return texts
}

// attrDifferences describes in which attributes a copy differs from its source. Reading changes the access time, so
// that does not count.
func attrDifferences(have, want *fsnode.Attrs) (all []difference) {
	add := func(what, format string, a ...any) { all = append(all, difference{what, fmt.Sprintf(format, a...)}) }
	if have.UID != want.UID {
		add("owner", "is %d, not %d", have.UID, want.UID)
	}
	if have.GID != want.GID {
		add("group", "is %d, not %d", have.GID, want.GID)
	}
	if have.Mode != want.Mode && !want.IsSymlink() {
		add("mode", "is %04o, not %04o", have.Mode, want.Mode)
	}
	if !have.Mtime.Equal(want.Mtime) {
		add("modification time", "is %s, not %s", fsnode.TimeText(have.Mtime), fsnode.TimeText(want.Mtime))
	}
	for _, name := range fsnode.ChangedXattrs(have.Xattrs, want.Xattrs) {
		_, there := have.Xattrs[name]
		switch _, wanted := want.Xattrs[name]; {
		case !there:
			add(fsnode.XattrName(name), "is missing")
		case !wanted:
			add(fsnode.XattrName(name), "is not in the source")
		default:
			add(fsnode.XattrName(name), "has another value")
		}
	}
	return all
}

// contentDifference describes how the content of two files of the same type differs, or returns "".
func (c *comparison) contentDifference(ctx context.Context, n, from fsnode.Node) (string, error) {
	switch have, want := n.Attrs(), from.Attrs(); {
	case have.Symlink != want.Symlink:
		return fmt.Sprintf("target is %s, not %s", quote(have.Symlink), quote(want.Symlink)), nil
	case have.Device != want.Device:
		return fmt.Sprintf("device is %d:%d, not %d:%d",
			unix.Major(have.Device), unix.Minor(have.Device), unix.Major(want.Device), unix.Minor(want.Device)), nil
	case !want.IsRegular():
		return "", nil
	case have.Size != want.Size:
		return fmt.Sprintf("size is %d, not %d", have.Size, want.Size), nil
	}
	a, err := n.Read(ctx, true) // an import keeps its access times
	if err != nil {
		return "", err
	}
	defer a.Close()
	b, err := from.Read(ctx, true)
	if err != nil {
		return "", err
	}
	defer b.Close()
	a = withRemedy(a, "remove this file, and copy it again")
	b = withRemedy(b, "restore this file from another copy")
	at, err := c.copy.firstDifference(ctx, a, b, from.Attrs().Size)
	if err == nil {
		c.bytes.Add(from.Attrs().Size)
	}
	if at < 0 {
		return "", err
	}
	return fmt.Sprintf("content differs at offset %d", at), nil
}

// firstDifference returns the offset of the first byte that differs, or -1. It skips the holes that both files have.
func (t *copier) firstDifference(ctx context.Context, a, b fsnode.Content, size int64) (int64, error) {
	bufA, bufB := t.buffers.Get().(*[copyPart]byte), t.buffers.Get().(*[copyPart]byte)
	defer t.buffers.Put(bufA)
	defer t.buffers.Put(bufB)
	for off := int64(0); off < size; {
		if err := ctx.Err(); err != nil {
			return -1, err
		}
		if n, hole := a.Extent(off); hole {
			if m, hole := b.Extent(off); hole {
				off += min(n, m, size-off)
				continue
			}
		}
		n := int(min(copyPart, size-off))
		gotA, err := a.ReadAt(bufA[:n], off)
		if err != nil && err != io.EOF {
			return -1, err
		}
		gotB, err := b.ReadAt(bufB[:n], off)
		if err != nil && err != io.EOF {
			return -1, err
		}
		if got := min(gotA, gotB); got < n || !bytes.Equal(bufA[:n], bufB[:n]) {
			same := 0
			for same < got && bufA[same] == bufB[same] {
				same++
			}
			return off + int64(same), nil
		}
		off += int64(n)
	}
	return -1, nil
}
