package fileattr

import (
	"fmt"
	"testing"
)

// TestOfCopy: a copy gets the valid stamps of its source, and neither a hidden attribute nor a stamp that was invalid.
func TestOfCopy(t *testing.T) {
	const id, content, older, copied = 1, 2, 3, 4
	source := map[string][]byte{
		S3ETag: Stamp("a", Inode(id)), S3Parts: Stamp("b c", Inode(content)), S3Given: Stamp("d", Inode(older)),
		"user.s3.meta.x": Stamp("e", Inode(id)), Holes: Value[uint64](id),
	}
	want := map[string][]byte{
		S3ETag: Stamp("a", Inode(copied)), S3Parts: Stamp("b c", Inode(copied)), S3Given: source[S3Given],
		"user.s3.meta.x": source["user.s3.meta.x"],
	}
	before := fmt.Sprintf("%q", source)
	if got := OfCopy(source, id, content, Inode(copied)); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Errorf("the copy has %q, want %q", got, want)
	}
	Restamp(source, Inode(copied), Inode(id))
	if after := fmt.Sprintf("%q", source); after != before {
		t.Errorf("the source has changed to %s", after)
	}
}

// TestStampFormat: clusters and exported trees store these values.
func TestStampFormat(t *testing.T) {
	for subject, want := range map[Subject]string{
		Inode(0xabc): "tag 0000000000000abc", Exported(5, 1e18): "tag x27c21974468161e",
	} {
		if got := string(Stamp("tag", subject)); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
