package verbs

// Touch is what a change modifies: a name in a directory or, if Name is "", an inode's attributes. A change of a name
// also changes the directory's times.
type Touch struct {
	Inode uint64
	Name  string
}

// touches is a list to which the cells of a request append.
type touches []Touch

func (t touches) name(dir uint64, name string) touches { return append(t, Touch{dir, name}) }

func (t touches) inode(id uint64) touches {
	if id == 0 { // the file that the request constructs, which nobody has cached
		return t
	}
	return append(t, Touch{Inode: id})
}

// named is a message about one name in a directory.
type named interface {
	GetDir() uint64
	GetName() string
}

func (t touches) entry(m named) touches { return t.name(m.GetDir(), m.GetName()) }
