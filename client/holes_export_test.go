package client

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// RememberedHoles are those of a file that another one with these attributes would have.
func RememberedHoles(of, id eggs.InodeID, size int64, holes []Hole) []Hole {
	return fileattr.HolesOf[Hole](&wire.Attr{
		Id: uint64(id), Size: uint64(size), Xattrs: map[string][]byte{fileattr.Holes: fileattr.HolesValue(of, holes)},
	})
}
