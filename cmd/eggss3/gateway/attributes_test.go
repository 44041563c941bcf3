package gateway

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestAttributes: what S3 keeps is what a mount shows, and the reverse.
func TestAttributes(t *testing.T) {
	p := props{
		ContentType: pointer("text/csv"), Expires: pointer("never"), CacheControl: new(string),
		WebsiteRedirectLocation: pointer("/b"), Tagging: pointer("b=2&a=1%2B1"),
		Metadata: map[string]string{
			"color": "grün", "mime_type": "x", "s3.etag": "y", "s3.meta.a": "z", "none": "", strings.Repeat("n", 251): "a b",
		},
	}
	want := map[string]string{
		"user.mime_type": "text/csv", "user.s3.expires": "never", "user.s3.website-redirect-location": "/b",
		"user.s3.tags": "a=1%2B1&b=2", "user.color": "grün", "user.s3.meta.mime_type": "x",
		"user.s3.meta.s3.etag": "y", "user.s3.meta.s3.meta.a": "z", "user.none": "",
		"user.s3.long-meta": strings.Repeat("n", 251) + "=a+b",
	}
	x, err := p.xattrs()
	if err != nil || len(x) != len(want) {
		t.Fatalf("%q %v", x, err)
	}
	for name, v := range want {
		if string(x[name]) != v {
			t.Errorf("%s is %q", name, x[name])
		}
	}
	maps.Copy(x, map[string][]byte{ // of a mount, and no headers
		"security.selinux": []byte("a"), "user.bin": {0, 1}, "user.new\nline": []byte("a"), "user.nl": []byte("a\r\nb: c"),
	})
	a := client.Attr{Xattrs: x}
	back := propsOf(&a)
	if !maps.Equal(back.Metadata, p.Metadata) || value(back.ContentType) != "text/csv" || back.CacheControl != nil ||
		value(back.Expires) != "never" || value(back.WebsiteRedirectLocation) != "/b" {
		t.Errorf("%+v", back)
	}
	if tags := tagsOf(&a); !maps.Equal(tags, map[string]string{"a": "1+1", "b": "2"}) {
		t.Error(tags)
	}
}

// TestEncodings: SDKs send a body in chunks with a checksum behind it, which is no encoding of the object.
func TestEncodings(t *testing.T) {
	for header, want := range map[string]string{
		"": "", "gzip": "gzip", "aws-chunked": "", "gzip, aws-chunked": "gzip", "aws-chunked,br,gzip": "br,gzip",
	} {
		p := props{ContentEncoding: &header}
		if x, err := p.xattrs(); err != nil || string(x[encodingAttr]) != want {
			t.Errorf("%q: %q %v", header, x, err)
		}
	}
}

func TestAttributesTooLarge(t *testing.T) {
	p := props{Metadata: map[string]string{"a": strings.Repeat("v", eggs.MaxXattrBytes-stampReserve)}}
	if _, err := p.xattrs(); !errors.Is(err, s3err.GetAPIError(s3err.ErrMetadataTooLarge)) {
		t.Error(err)
	}
}

// TestETag: an ETag that a copy took along, as cp -a does, is not the copy's.
func TestETag(t *testing.T) {
	file, dir := eggs.MakeInodeID(eggs.KindFile, 7), eggs.MakeInodeID(eggs.KindDirectory, 7)
	for _, c := range []struct {
		id, of eggs.InodeID
		etag   string
		object bool
	}{
		{file, file, `"abc"`, true},
		{file, dir, `"4000000000000007-1"`, true},
		{dir, dir, `"abc"`, true},
		{dir, file, `"2000000000000007-1"`, false},
	} {
		a := client.Attr{ID: c.id, Xattrs: map[string][]byte{etagAttr: validFor(c.of, "abc")}}
		if got := etagOf(&a); got != c.etag || isObject(&a) != c.object {
			t.Errorf("%+v: %s, %v", c, got, isObject(&a))
		}
	}
}
