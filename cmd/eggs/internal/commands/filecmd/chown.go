package filecmd

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/model/setid"
)

func chownCommand(o *cli.Options) *cobra.Command {
	var recursive bool
	cmd := &cobra.Command{
		Use: "chown [USER][:GROUP] PATH…", Short: "change the owner and group of files and directories",
		Args: cli.Args(cobra.MinimumNArgs(2)),
		Long: `chown sets the owner and group of PATH, by name or number; "USER:" means the user's login group.
It needs the cluster key, but not root. Use it to hand a directory to the users who will
write to it through a mount. It follows a symlink that is a PATH. With -R it changes the
symlinks below PATH themselves, and not their targets.

` + cli.ExitCodes,
		Example: "  eggs mkdir /home/anna && eggs chown anna: /home/anna",
		RunE: func(cmd *cobra.Command, a []string) error {
			uid, gid, err := parseOwner(a[0])
			if err != nil {
				return cli.Usage(err)
			}
			return changeAll(o, cmd, a[1:], recursive, func(a client.Attr) client.SetAttr {
				s := client.SetAttr{UID: uid, GID: gid}
				if mode := setid.Clear(a.Mode); !a.ID.IsDir() && mode != a.Mode {
					s.Mode = &mode // as chown(2): a program must not run as its new owner by accident
				}
				return s
			})
		},
	}
	cmd.Flags().BoolVarP(&recursive, "recursive", "R", false, "operate recursively")
	return cmd
}

// parseOwner reads USER, USER:GROUP, USER: or :GROUP. What is to stay as it is, is nil.
func parseOwner(text string) (uid, gid *uint32, err error) {
	name, group, both := strings.Cut(text, ":")
	if name == "" && group == "" {
		return nil, nil, fmt.Errorf("chown %q: give USER, USER:GROUP or :GROUP", text)
	}
	if name != "" {
		own := ""
		if id, loginGroup, found := cli.LookupUser(name); found {
			name, own = id, loginGroup
		}
		if uid, err = parseID("user", name); err != nil {
			return nil, nil, err
		}
		if both && group == "" {
			if group = own; own == "" {
				return nil, nil, fmt.Errorf("chown %s: this user's own group is not known here, so name one", text)
			}
		}
	}
	if group != "" {
		if id, found := cli.LookupGroup(group); found {
			group = id
		}
		gid, err = parseID("group", group)
	}
	return uid, gid, err
}

func parseID(what, text string) (*uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 1<<32-1 { // which means "as it is" to chown(2)
		return nil, fmt.Errorf("chown: there is no %s %q here", what, text)
	}
	return new(uint32(n)), nil
}
