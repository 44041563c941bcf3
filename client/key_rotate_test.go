package client_test

import (
	"bytes"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/memcluster"
)

// TestReadWithOldCertificates: a reader that has certificates of a key which was replaced since asks for new ones.
func TestReadWithOldCertificates(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{Disks: 4})
	want := content(200_000)
	r, err := c.Open(bg, put(t, c, eggs.Root, "f", want)) // holds the certificates
	must(t, err)
	defer r.Close()
	next, err := auth.NewKey()
	must(t, err)
	w.Key.Replace(next)
	got := make([]byte, len(want))
	if _, err := r.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Fatal(err)
	}
}
