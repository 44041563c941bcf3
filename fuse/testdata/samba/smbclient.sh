# smbclient copies a tree in and out, overwrites, renames and deletes. The share is $D, and $O on another mount.
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"' ERR
cd "$TMP"
smb() { smbclient -s "$CONF" -p "$PORT" -U "$SMB_USER" --use-kerberos=off "//127.0.0.1/$SHARE" -c "$1" 2>&1; }
# The exit code is only that of the last command.
ok() { smb "$1" >out && ! grep NT_STATUS out || { cat out; false; }; }
refused() { smb "$1" >out || true; grep -q "$2" out || { cat out; false; }; }

mkdir -p tree/a/b tree/empty back
seq 1500000 >tree/large; echo small >tree/a/small; : >tree/a/empty; echo name >"tree/a/b/Grüße 1.TXT"
for i in $(seq 30); do seq "$i" >"tree/a/b/$i"; done
echo other >other

ok 'recurse; prompt; mput tree'
diff -r tree "$O/tree"
test "$(stat -c '%a %U' "$O/tree/large")" = "664 $SMB_USER"
ok 'recurse; prompt; lcd back; mget tree'
diff -r tree back/tree

# Overwriting, also by another spelling of the name, and from another mount.
ok 'put tree/large tree/a/small; put other TREE/LARGE'
cmp tree/large "$O/tree/a/small"; cmp other "$O/tree/large"; test ! -e "$O/tree/LARGE"
echo remote >"$O/tree/large"
ok 'get tree/large got'; test "$(cat got)" = remote

ok 'scopy tree/a/small copy; utimes copy -1 -1 2020:01:02-03:04:05 -1; setmode copy +r'
cmp tree/large "$O/copy"; test "$(date -r "$O/copy" +%FT%T)" = 2020-01-02T03:04:05
refused 'put other copy' NT_STATUS_ACCESS_DENIED
ok 'setmode copy -r'

refused 'rename copy tree/large' NT_STATUS_OBJECT_NAME_COLLISION
ok 'rename copy tree/large -f; rename tree/large tree/Large; rename tree/a moved'
cmp tree/large "$O/tree/Large"; diff -r tree/a/b "$O/moved/b"; test "$(ls "$O/tree" | xargs)" = "Large empty"

# reput writes into the existing file.
printf 123 >start
ok 'put start log'
if [ "$POLICY" = changeable ]; then
	ok 'reput tree/large log'; test "$(stat -c %s "$O/log")" -gt 3
else
	refused 'reput tree/large log' NT_STATUS_MEDIA_WRITE_PROTECTED; cmp start "$O/log"
fi

refused 'put tree/large full/large' NT_STATUS_DISK_FULL

# POSIX ACLs. S-1-22-1-2 is Samba's name for uid 2. smbcacls cannot be used, since it has no option for the port.
echo secret >"$O/acl"; chmod 600 "$O/acl"
refused 'get acl got' NT_STATUS_ACCESS_DENIED
setfacl -m "u:$SMB_USER:r,u:2:rw" "$O/acl"
ok 'get acl got'; cmp got "$O/acl"
ok 'showacls; ls acl'; grep -q 'SID: S-1-22-1-2$' out
refused 'put other acl' NT_STATUS_ACCESS_DENIED
mkdir -m 777 "$O/team"; setfacl -d -m u:2:rwx,o::- "$O/team"
ok 'put other team/file'
getfacl -cn "$O/team/file" | grep -E '^user:2:rwx\s+#effective:rw-$'
ok 'del acl; deltree team'

refused 'rmdir moved' NT_STATUS_DIRECTORY_NOT_EMPTY
ok 'del log; deltree moved; deltree tree'
test "$(ls -A "$O")" = full
