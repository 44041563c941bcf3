package eggsfs_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"strings"
	"time"

	"eggsfs"
	"eggsfs/client"
)

// A program writes, lists and reads files as it does with package os.
func Example() {
	fsys, err := eggsfs.Open(context.Background(), address) // such as "10.0.0.1:3447"
	if err != nil {
		log.Fatal(err)
	}
	defer fsys.Close()

	if err := fsys.MkdirAll("reports/2026", 0o755); err != nil {
		log.Fatal(err)
	}
	if err := fsys.WriteFile("reports/2026/may.csv", []byte("eggs,12\n"), 0o644); err != nil {
		log.Fatal(err)
	}
	err = fs.WalkDir(fsys, "reports", func(name string, _ fs.DirEntry, err error) error {
		fmt.Println(name)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	data, err := fs.ReadFile(fsys, "reports/2026/may.csv")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s", data)
	_, err = fsys.Stat("reports/2027")
	fmt.Println(err, errors.Is(err, fs.ErrNotExist))
	// Output:
	// reports
	// reports/2026
	// reports/2026/may.csv
	// eggs,12
	// stat reports/2027: does not exist true
}

// A file of any size is written piece by piece, and appears when it is whole.
func ExampleFS_Create() {
	fsys, err := eggsfs.Open(context.Background(), address)
	if err != nil {
		log.Fatal(err)
	}
	defer fsys.Close()

	save := func(name string, source io.Reader) error {
		w, err := fsys.Create(name)
		if err != nil {
			return err
		}
		defer w.Abort() // after Close it does nothing
		if _, err := io.Copy(w, source); err != nil {
			return err
		}
		_, err = fsys.Stat(name)
		fmt.Println("before Close:", err)
		return w.Close()
	}
	if err := save("upload", strings.NewReader("much")); err != nil {
		log.Fatal(err)
	}
	info, err := fsys.Stat("upload")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("after Close:", info.Size(), "bytes")
	// Output:
	// before Close: stat upload: does not exist
	// after Close: 4 bytes
}

// What was replaced or removed can be read for as long as it is kept.
func ExampleFS_At() {
	fsys, err := eggsfs.Open(context.Background(), address)
	if err != nil {
		log.Fatal(err)
	}
	defer fsys.Close()

	if err := fsys.WriteFile("plan", []byte("the plan"), 0o644); err != nil {
		log.Fatal(err)
	}
	before := time.Now()
	if err := fsys.Remove("plan"); err != nil {
		log.Fatal(err)
	}
	data, err := fsys.At(before).ReadFile("plan")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", data)
	// Output: the plan
}

// A named snapshot retains a tree until it is removed, whatever the policies are.
func ExampleFS_AtSnapshot() {
	fsys, err := eggsfs.Open(context.Background(), address)
	if err != nil {
		log.Fatal(err)
	}
	defer fsys.Close()

	if err := errors.Join(fsys.Mkdir("set", 0o755), fsys.WriteFile("set/labels", []byte("cats"), 0o644)); err != nil {
		log.Fatal(err)
	}
	if _, err := fsys.MakeSnapshot("set", "run7", client.SnapshotOptions{ExpireAfter: 24 * time.Hour}); err != nil {
		log.Fatal(err)
	}
	if err := fsys.WriteFile("set/labels", []byte("dogs"), 0o644); err != nil {
		log.Fatal(err)
	}
	run7, err := fsys.AtSnapshot("set", "run7")
	if err != nil {
		log.Fatal(err)
	}
	data, err := run7.ReadFile("labels")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", data)
	if err := fsys.RemoveSnapshot("set", "run7"); err != nil {
		log.Fatal(err)
	}
	// Output: cats
}
