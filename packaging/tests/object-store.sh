#!/bin/bash
# object-store.sh BIN [PORT]: checks eggs-rclone, and the commands of docs/guide/object-store.md and
# docs/runbook/restore-object-store.md, with the programs in BIN. It starts a source cluster, and a second one whose
# gateway is the object store, on loopback ports from PORT. With S3_ENDPOINT it uses that empty store instead, which
# must accept the key "dev" with S3_SECRET. Needs root, and the repository's history.
set -euo pipefail
repo=$(realpath "$(dirname "$0")/../..") port=${2:-23000} work=$(mktemp -d)
PATH=$(realpath "$1"):$repo/packaging:$PATH
unset "${!AWS_@}" "${!RCLONE_@}" "${!EGGS_@}" "${!RESTIC_@}"
export AWS_EC2_METADATA_DISABLED=true LC_ALL=C
mnt=$work/mnt data=$work/mnt/data conf=$work/job.conf pids=()

cleanup() {
  cd /
  for m in "$work"/{state/old,state/new,restic,mnt}; do fusermount3 -uz "$m" 2>/dev/null || true; done
  kill "${pids[@]}" 2>/dev/null || true
  wait
  rm -rf --one-file-system "$work"
}
trap cleanup EXIT
trap 'echo "FAIL: line $LINENO: $BASH_COMMAND" >&2' ERR
set -E

step() { echo "${SECONDS}s: $*"; }
fail() { echo "FAIL: line ${BASH_LINENO[-2]}: $*" >&2 && exit 1; }
equal() { [[ $1 == "$2" ]] || fail "got '$1', want '$2'"; }
await() {
  for _ in {1..600}; do
    if "$@" &>/dev/null; then return; fi
    sleep 0.1
  done
  fail "timed out: $*"
}
record() { rclone cat "$DESTINATION/copy.json" | jq -r "$1"; }
snapshots() { eggs -o json snapshot list | jq -c '[.snapshots[] | .held]'; }
objects() { rclone lsf -R --files-only "$DESTINATION" | sed -n 's,^tree/,,p; /^other\//p' | sort; }

# run CODE TEXT [FLAG...] runs the job, and expects an exit code and a message.
run() {
  local code=0
  eggs-rclone --config "$conf" "${@:3}" job >"$work/out" 2>&1 || code=$?
  if ((code != $1)) || ! grep -qF -- "$2" "$work/out"; then
    fail "exit code $code, want $1 and '$2': $(<"$work/out")"
  fi
}

# with SETTING COMMAND... overrides a setting for one command.
with() {
  { cat "$conf" && echo "$1"; } >"$work/other.conf"
  conf=$work/other.conf "${@:2}"
}

# commands PAGE PATTERN runs the indented lines of a page that match, with this test's paths.
commands() {
  local script
  script=$(sed -n 's/^    \+//p' "$repo/docs/$1" | grep -E -- "$2" |
    sed "s,/etc/eggsfs/rclone-data.conf,$conf,; s,10.0.0.1/,$EGGS_CLUSTER/," |
    sed "s,/mnt/eggs,$mnt,g; s,/mnt/restic,$work/restic,g" |
    sed "s,/srv/data,$work/plain,; s,^eggs-rclone \(.*\) data\$,eggs-rclone --config $conf \1 job,")
  [[ $script ]] || fail "$1 has no command that matches $2"
  bash -euo pipefail -c "$script" >"$work/out" 2>&1 || fail "$script: $(<"$work/out")"
}

# manifest DIR prints what restic is compared by: content, owners, permissions and mtimes of files, and targets of symlinks.
manifest() (
  cd "$1"
  find . -path ./odd -prune -o -type f -printf '%p %U:%G %m %T@\0' -o -type l -printf '%p -> %l\0' | sort -z
  find . -path ./odd -prune -o -type f -print0 | sort -z | xargs -0 md5sum
)
same() { diff -a <(manifest "$1" | tr '\0' '\n') <(manifest "$2" | tr '\0' '\n') || fail "$2 differs from $1"; }

identical() { equal "$(rsync -naHAXci --delete "$1/" "$2/" 2>&1)" ""; }

restore() {
  rm -rf "$work/plain"
  commands runbook/restore-object-store.md '^eggs-rclone --restore-local'
  identical "$data" "$work/plain"
}

# start_source DIR starts three nodes, and mounts them.
start_source() {
  eggs dev --nodes 3 --data "$1" --port "$port" --http-port $((port + 10)) >"$1.log" 2>&1 &
  source_pid=$!
  pids+=($!)
  await grep -q "nodes ready" "$1.log"
  cp "$(find "$1" -name cluster.key -print -quit)" "$EGGS_KEY_FILE"
  await eggs ls /
  eggsfuse --allow-dev --allow-suid "$EGGS_CLUSTER" "$mnt"
}

# kept DIR prints the properties in the guide's table that a restored tree has in common with the source.
kept() {
  local name probe
  while read -r name probe; do
    [[ $(cd "$data" && eval "$probe") != "$(cd "$1" && eval "$probe" 2>&1)" ]] || printf '%s ' "$name"
  done <<'END'
setuid stat -c %a odd/setuid
dir-owner stat -c %u:%g private
dir-mode stat -c %a private
dir-mtime stat -c %y private
empty-dir stat -c %F empty
link-owner stat -c %u:%g link
acl getfacl -cn odd/acl
default-acl getfacl -cdn private
text-xattr getfattr -n user.colour attrs
binary-xattr getfattr -n user.binary odd/binary
holes du -k sparse
hard-link stat -c %h hard1
fifo stat -c %F odd/fifo
device stat -c %F,%t,%T odd/device
reserved-name cat odd/a.rclonelink odd/q‛q
END
}

step "start two clusters"
mkdir "$mnt"
if [[ -z ${S3_ENDPOINT:-} ]]; then
  eggs dev --nodes 1 --data "$work/store" --port $((port + 20)) --http-port $((port + 30)) --s3 >"$work/store.log" 2>&1 &
  pids+=($!)
  await grep -q AWS_SECRET "$work/store.log"
  S3_ENDPOINT=http://127.0.0.1:$((port + 21)) S3_SECRET=$(<"$work/store/s3.secret")
fi
cat "$repo/packaging/rclone-example.conf" - >"$conf" <<END
EGGS_CLUSTER=127.0.0.1:$port
EGGS_KEY_FILE=$work/cluster.key
RCLONE_CONFIG_STORE_ENDPOINT=$S3_ENDPOINT
RCLONE_CONFIG_STORE_ACCESS_KEY_ID=dev
RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY=$S3_SECRET
STATE_DIR=$work/state
END
set -a
# shellcheck source=/dev/null
. "$conf"
set +a
start_source "$work/source"
eggs mkdir /data

cd "$data"
mkdir many private empty odd to-file moved
for i in {1..40}; do echo "$i" >"many/$i"; done
for name in $'new\nline' ' space ' '#hash' ';semi' $'bad\xff' $'tab\tcr\r' $'del\x7f' '-dash' 'back\slash' \
  '*[a]' 'é／' private/secret to-file/f moved/f to-dir to-link same-size attrs hard1 odd/{setuid,acl} target; do
  echo one >"./$name"
done
head -c 3M /dev/urandom >large
truncate -s 8M sparse
ln hard1 hard2
ln -s target link
ln -s nowhere dangling
ln -s target link-to-file
chown 1001:1002 private private/secret target large
chown -h 1003:1003 link
chmod 700 private
chmod 640 private/secret target large
chmod 4755 odd/setuid
setfacl -m u:1005:r odd/acl
setfacl -dm u:1005:rx private
setfattr -n user.colour -v blue attrs
setfattr -n user.uid -v 0 target # must not become its owner
touch -d '2020-01-02 03:04:05.123456789' same-size private
mkfifo odd/fifo
mknod odd/device c 1 3

step "a destination that is not empty is refused"
echo foreign | rclone rcat store:backups/used/tree/file
with DESTINATION=store:backups/used run 3 "is not empty"
with $'DESTINATION=store:backups/crlf\r' run 1 "carriage returns"
run 1 "no complete copy" --status

step "a copy of format 1 gets a manifest, and only the name with a backslash is uploaded again"
mkdir "$work/format1"
git -C "$repo" show ffd98f8c:packaging/eggs-rclone | install /dev/stdin "$work/format1/eggs-rclone"
PATH=$work/format1:$PATH run 0 "68 uploaded, 0 deleted"
run 0 age_seconds --status
run 1 "no manifest yet" --verify
commands runbook/restore-object-store.md '^(set -a|rclone |mkdir )'
cmp large "$mnt/restore/data/large"
run 0 ": 1 uploaded, 1 deleted"
PATH=$work/format1:$PATH run 3 "not of this program"
run 0 verified --verify
equal "$(record '[.complete, .files] | @csv') $(snapshots)" "true,68 [true]"
run 0 age_seconds --status
with MAX_AGE_HOURS=0 run 1 "minutes old" --status

step "the second run sends only the changes, and neither lists nor reads the tree"
echo two >same-size
touch -d '2020-01-02 03:04:05.123456789' same-size
rm -r to-file to-dir to-link link-to-file $'tab\tcr\r'
mkdir to-dir
echo two | tee to-file to-dir/f link-to-file $'new\nline' $'bad\xff' >/dev/null
ln -s target to-link
mv moved renamed
chmod 600 hard1
mkdir "$work/counter"
cat >"$work/counter/rclone" <<END
#!/bin/sh
$(command -v rclone) "\$@" --dump headers -vv 2>"$work/stderr"
code=\$?
tee -a "$work/requests" <"$work/stderr" >&2
exit \$code
END
chmod +x "$work/counter/rclone"
PATH=$work/counter:$PATH run 0 ": 8 uploaded, 6 deleted"
requests() { grep -acE "$1[^ ]* HTTP/" "$work/requests" || true; }
tree=/${DESTINATION#*:}/tree/
equal "$(requests "PUT $tree") $(requests "DELETE $tree") $(requests "GET $tree")" "8 6 0"
equal "$(requests " ${tree}many/")" 0 # unchanged files cost no HEAD either
equal "$(requests 'GET [^ ]*prefix=')" "$(requests 'GET [^ ]*prefix=[^ &]*%2F(manifest|next)%2F')"
equal "$(record .files)" "$(objects | wc -l)"
restore

step "a killed run leaves the former snapshot and is finished first, and runs do not overlap"
mkdir "$work/spy"
cat >"$work/spy/rclone" <<END
#!/bin/sh
$(command -v rclone) "\$@" || exit
[ ! -e "\$2/tree/vanishes1" ] || { touch "$work/paused"; cat "$work/pause"; }
END
chmod +x "$work/spy/rclone"
echo three | tee same-size vanishes{1,2} >/dev/null
mv to-dir swap
mv to-file to-dir
mv swap to-file
mkfifo "$work/pause"
PATH=$work/spy:$PATH BATCH_FILES=1 setsid eggs-rclone --config "$conf" job &>/dev/null &
killed=$!
await test -e "$work/paused"
run 1 "another run"
kill -9 -- -$killed
wait $killed 2>/dev/null || true
rm vanishes{1,2}
await flock -n "$work/state/lock" true
equal "$(record .complete) $(snapshots) $(objects | grep -a vanishes)" "false [true,true] vanishes1"
run 0 restored --restore-local "$work/killed"
identical "$work/plain" "$work/killed"
rm -r "$work/state"
run 0 "finishing the interrupted copy"
vanished=$(objects | sed -n /vanishes/p)
equal "$(record .complete) $(snapshots) $vanished" "true [true] "

step "names and attributes that rclone or the store cannot represent"
long=odd$(printf '/%0250d' 1 2 3 4)
mkdir -p odd/{a,$'caf\xc3\xa9',$'cafe\xcc\x81'} "$long"
for name in odd/{a.rclonelink,q‛q,binary,a/b,'a\b',$'caf\xc3\xa9/f',$'cafe\xcc\x81/f'} "$long/a-long-key"; do
  echo "$name" >"$name"
done
setfattr -n user.binary -v 0x000aff odd/binary
run 0 ": 8 uploaded"
restore
everything="setuid dir-owner dir-mode dir-mtime empty-dir link-owner acl default-acl \
text-xattr binary-xattr holes hard-link fifo device reserved-name "
equal "$(kept "$work/plain")" "$everything"

step "verify finds damage, and a resync repairs only that"
rclone deletefile "$DESTINATION/tree/many/1"
echo 7 | rclone rcat "$DESTINATION/tree/many/2"
run 1 "2 missing or damaged objects" --verify
run 6 "many/2: not restored" --restore-local "$work/damaged"
run 6 "many/2: not restored" --skip-damaged --restore-local "$work/damaged"
run 0 ": 2 uploaded" --resync
run 0 verified --verify

step "one folder or file is restored"
run 0 restored --path many --restore-local "$work/folder"
diff -r many "$work/folder"
run 0 ": 1 path" --path /data/many/2 --restore /one-file
cmp many/2 "$mnt/one-file/2"

step "loss of everything but the object store"
eggs -q policy set /data/private files=changeable quota=1GiB
head -c 130M /dev/urandom >piped
run 0 ": 1 uploaded"
rsync -aHAX "$data/" "$work/expected/"
cd /
fusermount3 -u "$mnt"
kill $source_pid
wait $source_pid || true
rm -r "$work"/{source,state,cluster.key}
data=$work/expected restore
start_source "$work/new"
commands runbook/restore-object-store.md '^eggs-rclone --restore '
identical "$work/expected" "$data"
run 3 "another cluster"
commands runbook/restore-object-store.md '^eggs-rclone --resync'
grep -q ": 0 uploaded" "$work/out" || fail "the restored tree was uploaded again: $(<"$work/out")"
cd "$data"
echo changeable >>private/secret
rm piped

step "back up and restore with restic"
export RESTIC_REPOSITORY=s3:$RCLONE_CONFIG_STORE_ENDPOINT/restic RESTIC_PASSWORD=test RESTIC_CACHE_DIR=$work/cache
export AWS_ACCESS_KEY_ID=dev AWS_SECRET_ACCESS_KEY=$RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY AWS_DEFAULT_REGION=us-east-1
restic -q init
backup='^(mkdir -p /mnt/restic|eggs snapshot .* restic|eggsfuse|restic backup|umount)'
commands guide/object-store.md "$backup"
echo six >many/1
commands guide/object-store.md "$backup"
grep -qE 'Files: +0 new, +1 changed' "$work/out" || fail "restic read unchanged files: $(<"$work/out")"
rm -rf "$mnt/restore"
commands runbook/restore-object-store.md '^(restic |install |eggs policy)'
same "$data" "$mnt/restore$work/restic"
equal "$(kept "$mnt/restore$work/restic")" "$everything"
rm odd/{a.rclonelink,q‛q,binary}
run 0 copied

step "doubt stops the run, and leaves the copy alone"
before=$(objects)
with DESTINATION=store:backups/other run 3 "changed or emptied"
with HOSTNAME=elsewhere run 3 --take-over
mv many "$mnt/many"
run 3 "would delete 40 of"
cd /
mv "$data" "$mnt/former"
mkdir "$data"
run 3 "moved, replaced or restored"
rmdir "$data"
mv "$mnt/former" "$data"
equal "$(objects)" "$before"
run 0 "40 deleted" --allow-deletes
with HOSTNAME=elsewhere run 0 copied --take-over
record '.cluster = "restored"' | rclone rcat store:backups/restored/copy.json
with DESTINATION=store:backups/restored run 3 "restored from a backup"
base=$(record .snapshot.name)
eggs -q snapshot hold --undo --yes /data "$base"
eggs -q snapshot remove --yes /data "$base"
run 3 "lacks the snapshot"
echo stray | rclone rcat "$DESTINATION/tree/stray"
run 0 "1 deleted" --resync
restore
equal "$(snapshots)" "[true]"

step "the gateway's secret keys are never uploaded"
mkdir -p "$mnt/s3/bucket/.eggss3-upload"
echo one | tee "$mnt"/s3/bucket/{not.eggss3,.eggss3-upload/part} >/dev/null
gateway_job="SOURCE=/s3 DESTINATION=$work/s3" # unlike other stores, the gateway would refuse these names
copy_with_user() { # NAME [FLAG...]
  eggss3 user add --cluster "$EGGS_CLUSTER" --key-file "$EGGS_KEY_FILE" --dir /s3 "$1" >/dev/null
  [[ $(find "$mnt/s3/.eggss3/users" -type f) ]] || fail "the gateway keeps its accounts elsewhere"
  with "$gateway_job" run 0 copied "${@:2}"
  equal "$(DESTINATION=$work/s3 objects)" bucket/not.eggss3
}
copy_with_user in-the-first-run
copy_with_user in-a-diff
echo secret | rclone rcat "$work/s3/tree/.eggss3/users/stray"
copy_with_user in-a-resync --resync

step "volumes below the source are copied only with CROSS_VOLUMES"
eggs mkdir /tenants
tenants_job="SOURCE=/tenants DESTINATION=store:backups/tenants"
with "$tenants_job" run 0 "0 uploaded"
eggs -q volume make /tenants/ann
eggs -q put "$repo/LICENSE" /tenants/ann/file
with "$tenants_job" run 1 "set CROSS_VOLUMES"
with "$tenants_job" run 1 "set CROSS_VOLUMES" --resync
with "$tenants_job CROSS_VOLUMES=true" run 0 "1 uploaded"
rclone cat store:backups/tenants/tree/ann/file | cmp - "$repo/LICENSE"

step "a destination with real directories"
eggs mkdir /small
mkdir -p "$mnt"/small/{gone/sub,to-file/sub}
echo one | tee "$mnt"/small/{a,b,c,to-file/sub/f} >/dev/null
ln -s a "$mnt/small/link"
local_job="SOURCE=/small DESTINATION=$work/local"
with "$local_job" run 0 "5 uploaded"
equal "$(<"$work/local/tree/link.rclonelink")" a
rm -r "$mnt"/small/{gone,to-file,link}
echo two >"$mnt/small/to-file"
with "$local_job" run 0 "1 uploaded, 2 deleted"
diff -r "$mnt/small" "$work/local/tree"
rm -r "$mnt/small"
mkdir "$mnt/small"
with "$local_job" run 3 "is not the directory that was copied"
step PASS
