package client_test

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// Long runs of zeros are not sent, are recorded with the file, and read back as zeros. Programs never see the
// attribute that records them.
func TestHoles(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c := w.Client()
		wr, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
		must(t, err)
		wr.SetXattrs(map[string][]byte{"user.a": []byte("1")})
		want := content(100_000)
		hole := func(n int) {
			must(t, wr.(interface{ WriteZeros(int64) error }).WriteZeros(int64(n)))
			want = append(want, make([]byte, n)...)
		}
		mustWrite(t, wr, want)
		hole(5 << 20)
		hole(4<<20 + 1)
		more := content(7)
		mustWrite(t, wr, more)
		want = append(want, more...)
		hole(9)
		for _, c := range []struct{ off, n int }{{100_000, 7_000_000}, {99_999, 2}, {100_000 + 9<<20, 5}} {
			back := content(c.n)
			if _, err := wr.ReadAt(back, int64(c.off)); err != nil || !bytes.Equal(back, want[c.off:][:c.n]) {
				t.Errorf("%d bytes from %d on differ while it is being made, %v", c.n, c.off, err)
			}
		}
		back := make([]byte, 200_000)
		if _, err := wr.ReadAt(back, 50_000); err != nil || !bytes.Equal(back, want[50_000:250_000]) {
			t.Fatalf("while it is being made it reads as other bytes, %v", err)
		}
		mustClose(t, wr)
		a, err := c.Stat(bg, wr.ID())
		if err != nil || len(a.Xattrs) != 1 || a.Size != int64(len(want)) ||
			!reflect.DeepEqual(a.Holes, []client.Hole{{Offset: 100_000, Size: 9<<20 + 1}}) || a.Room() != 100_016 {
			t.Fatalf("%+v, %v", a, err)
		}
		gets := func() (n int) {
			for _, d := range w.Disks() {
				n += d.Gets()
			}
			return n
		}
		other := w.Client()
		if got := get(t, other, wr.ID()); !bytes.Equal(got, want) {
			t.Fatal("it reads as other bytes")
		}
		other.Close()
		time.Sleep(10 * time.Millisecond) // canceled reads may still be on the network
		r, err := c.Open(bg, wr.ID())
		must(t, err)
		before := gets()
		if _, err := r.ReadAt(want[200_000:8_000_000], 200_000); err != nil || gets() != before {
			t.Errorf("reading a hole: %v, and disks were asked %d times", err, gets()-before)
		}
		r.Close()
	})
}

// A span of zeros from ordinary writes also becomes a hole.
func TestWrittenZeros(t *testing.T) {
	needs.Time(t)
	c := memcluster.New(t, memcluster.Config{}).Client()
	want := append(make([]byte, 40<<20), content(10)...)
	id := put(t, c, eggs.Root, "f", want)
	a, err := c.Stat(bg, id)
	if err != nil || len(a.Holes) != 1 || a.Holes[0].Offset != 0 || a.Holes[0].Size < 30<<20 {
		t.Errorf("%+v, %v", a.Holes, err)
	}
	if got := get(t, c, id); !bytes.Equal(got, want) {
		t.Error("it reads as other bytes")
	}
}

// The longest holes are recorded. They belong to one file, since mounts of the first release copy a file's attributes
// to its replacement.
func TestHolesAreRemembered(t *testing.T) {
	var holes []client.Hole
	for i := range int64(100) {
		holes = append(holes, client.Hole{Offset: i << 30, Size: 4<<20 + i})
	}
	for _, c := range []struct {
		says string
		id   eggs.InodeID
		size int64
		want []client.Hole
	}{
		{"the longest are kept", 7 << 8, 100 << 30, holes[36:]},
		{"another file's do not count", 8 << 8, 100 << 30, nil},
		{"holes beyond the end do not count", 7 << 8, 50 << 30, nil},
	} {
		if got := client.RememberedHoles(7<<8, c.id, c.size, holes); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v", c.says, got)
		}
	}
}
