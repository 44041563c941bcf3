package filecmd

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
)

func chmodCommand(o *cli.Options) *cobra.Command {
	var recursive bool
	cmd := &cobra.Command{
		Use: "chmod MODE PATH…", Short: "change the permissions of files and directories",
		Args: cli.Args(cobra.MinimumNArgs(2)),
		Long: `chmod sets permissions as chmod(1) does: MODE is octal (0750) or symbolic (u+x, go-w,
a=rX, g=u; separate several with commas). Put "--" before a mode that starts with "-".

` + cli.ExitCodes,
		Example: "  eggs chmod -R go+rX /data/public",
		RunE: func(cmd *cobra.Command, a []string) error {
			mode, err := parseMode(a[0], umask())
			if err != nil {
				return cli.Usage(err)
			}
			return changeAll(o, cmd, a[1:], recursive, func(a client.Attr) client.SetAttr {
				if a.ID.Kind() == eggs.KindSymlink { // it has no permissions
					return client.SetAttr{}
				}
				return client.SetAttr{Mode: new(mode(a.Mode, a.ID.IsDir()))}
			})
		},
	}
	cmd.Flags().BoolVarP(&recursive, "recursive", "R", false, "operate recursively")
	return cmd
}

// umask returns the process's umask. It can be read only by setting another.
func umask() uint32 {
	m := syscall.Umask(0o022)
	syscall.Umask(m)
	return uint32(m)
}

// Permission bits, as chmod(1) groups them.
const (
	modeSetUID = 0o4000
	modeSetGID = 0o2000
	modeSticky = 0o1000
	modeAll    = 0o7777
)

// parseMode reads a mode as chmod(1) does. The function that it returns applies it to the mode that a file has.
func parseMode(text string, umask uint32) (func(mode uint32, dir bool) uint32, error) {
	bad := fmt.Errorf("chmod %q: not a mode such as 0750, u+x or go=rX", text)
	if n, err := strconv.ParseUint(text, 8, 32); err == nil {
		if n > modeAll {
			return nil, bad
		}
		return func(mode uint32, dir bool) uint32 {
			if dir && len(text) < 5 { // with fewer digits directories keep these bits
				return uint32(n) | mode&(modeSetUID|modeSetGID)
			}
			return uint32(n)
		}, nil
	}
	var steps []func(mode uint32, dir bool) uint32
	for clause := range strings.SplitSeq(text, ",") {
		ops := strings.TrimLeft(clause, "ugoa")
		who := classes(clause[:len(clause)-len(ops)])
		if ops == "" {
			return nil, bad
		}
		for ops != "" {
			end := strings.IndexAny(ops[1:], "+-=") + 1
			if end == 0 {
				end = len(ops)
			}
			op, perms := ops[0], ops[1:end]
			ops = ops[end:]
			if !strings.ContainsRune("+-=", rune(op)) || !permissions(perms) {
				return nil, bad
			}
			steps = append(steps, func(mode uint32, dir bool) uint32 {
				return apply(mode, op, who, umask, bitsOf(perms, mode, dir), dir)
			})
		}
	}
	return func(mode uint32, dir bool) uint32 {
		for _, f := range steps {
			mode = f(mode, dir)
		}
		return mode
	}, nil
}

// classes returns the bits that belong to u, g, o and a.
func classes(who string) (bits uint32) {
	for _, w := range who {
		bits |= map[rune]uint32{
			'u': modeSetUID | 0o700, 'g': modeSetGID | 0o070, 'o': modeSticky | 0o007, 'a': modeAll,
		}[w]
	}
	return bits
}

// permissions reports whether text is letters of rwxXst, or one class to copy.
func permissions(text string) bool {
	return text == "u" || text == "g" || text == "o" || strings.Trim(text, "rwxXst") == ""
}

// bitsOf returns the bits that letters of permissions stand for, for user, group and others together.
func bitsOf(perms string, mode uint32, dir bool) (bits uint32) {
	for _, p := range perms {
		switch p {
		case 'r':
			bits |= 0o444
		case 'w':
			bits |= 0o222
		case 'x':
			bits |= 0o111
		case 'X':
			if dir || mode&0o111 != 0 {
				bits |= 0o111
			}
		case 's':
			bits |= modeSetUID | modeSetGID
		case 't':
			bits |= modeSticky
		case 'u':
			bits |= mode >> 6 & 7 * 0o111
		case 'g':
			bits |= mode >> 3 & 7 * 0o111
		case 'o':
			bits |= mode & 7 * 0o111
		}
	}
	return bits
}

// apply does one step of a symbolic mode. If no class is given (who is 0), it is for all classes, and leaves the bits
// of the umask as they are. A directory keeps its set-user-id and set-group-id bits unless they are named.
func apply(mode uint32, op byte, who, umask, bits uint32, dir bool) uint32 {
	may, kept := ^umask, uint32(0)
	if who != 0 {
		may, kept = who, ^who
	}
	if dir {
		stays := (modeSetUID | modeSetGID) &^ (bits & may)
		may, kept = may&^stays, kept|stays
	}
	switch bits &= may; op {
	case '+':
		return mode | bits
	case '-':
		return mode &^ bits
	}
	return mode&kept | bits
}
