#!/bin/bash
# object-store.sh BIN [PORT]: checks eggs-rclone, and the commands of docs/guide/object-store.md and
# docs/runbook/restore-object-store.md, with the programs in BIN. It starts a source cluster, and a second one whose
# gateway is the object store, on loopback ports from PORT. Needs root.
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
objects() { rclone lsf -R --files-only "$DESTINATION/tree" | sort; }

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
    sed "s,/mnt/eggs,$mnt,g; s,/mnt/restic,$work/restic,g")
  bash -euo pipefail -c "$script" >"$work/out" 2>&1 || fail "$script: $(<"$work/out")"
}

# manifest DIR prints what rclone keeps: content, owners, permissions and mtimes of files, and targets of symlinks.
manifest() (
  cd "$1"
  find . -path ./odd -prune -o -type f -printf '%p %U:%G %m %T@\0' -o -type l -printf '%p -> %l\0' | sort -z
  find . -path ./odd -prune -o -type f -print0 | sort -z | xargs -0 md5sum
)
same() { diff -a <(manifest "$1" | tr '\0' '\n') <(manifest "$2" | tr '\0' '\n') || fail "$2 differs from $1"; }

# restore lowers the size from which rclone would download a file in several streams, and lose its metadata.
restore() {
  rm -rf "$mnt/restore"
  RCLONE_MULTI_THREAD_CUTOFF=1M commands runbook/restore-object-store.md '^(set -a|rclone |mkdir |find )'
  same "$data" "$mnt/restore/data"
  equal "$(cd "$mnt/restore/data" && getfattr -hRd . | sort -u | xargs)" "# file: attrs user.colour=blue"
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
eggs dev --nodes 1 --data "$work/source" --port "$port" --http-port $((port + 10)) >"$work/source.log" 2>&1 &
pids+=($!)
eggs dev --nodes 1 --data "$work/store" --port $((port + 20)) --http-port $((port + 30)) --s3 >"$work/store.log" 2>&1 &
pids+=($!)
await grep -q AWS_SECRET "$work/store.log"
cat "$repo/packaging/rclone-example.conf" - >"$conf" <<END
EGGS_CLUSTER=127.0.0.1:$port
EGGS_KEY_FILE=$(find "$work/source" -name cluster.key -print -quit)
RCLONE_CONFIG_STORE_ENDPOINT=http://127.0.0.1:$((port + 21))
RCLONE_CONFIG_STORE_ACCESS_KEY_ID=dev
RCLONE_CONFIG_STORE_SECRET_ACCESS_KEY=$(<"$work/store/s3.secret")
STATE_DIR=$work/state
END
set -a
# shellcheck source=/dev/null
. "$conf"
set +a
await eggs mkdir /data
eggsfuse --allow-dev --allow-suid "$EGGS_CLUSTER" "$mnt"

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

step "the first run copies everything"
run 0 "68 uploaded, 0 deleted"
equal "$(record '[.complete, .files] | @csv') $(snapshots)" "true,68 [true]"
run 0 age_seconds --status
with MAX_AGE_HOURS=0 run 1 "minutes old" --status

step "the second run sends only the changes, and lists nothing"
echo two >same-size
touch -d '2020-01-02 03:04:05.123456789' same-size
rm -r to-file to-dir to-link link-to-file $'tab\tcr\r'
mkdir to-dir
echo two | tee to-file to-dir/f link-to-file $'new\nline' $'bad\xff' >/dev/null
ln -s target to-link
mv moved renamed
chmod 600 hard1
mkdir "$work/spy"
cat >"$work/spy/rclone" <<END
#!/bin/sh
case "\$*" in *--files-from-raw*) ;; *) exec $(command -v rclone) "\$@" ;; esac
[ -z "\$UNMOUNT" ] || fusermount3 -uz "\$UNMOUNT"
$(command -v rclone) "\$@" --dump headers -vv 2>"$work/stderr"
code=\$?
cat "$work/stderr" >>"$work/requests"
grep '"stats"' "$work/stderr" >&2
[ ! -p "$work/pause" ] || ! grep -q vanishes1 "\$3" || { touch "$work/paused"; cat "$work/pause"; }
exit \$code
END
chmod +x "$work/spy/rclone"
PATH=$work/spy:$PATH run 0 "10 uploaded, 6 deleted"
requests() { grep -acE "$1 /backups[^ ]* HTTP" "$work/requests" || true; }
equal "$(grep -acE 'PUT /backups/' "$work/requests") $(requests DELETE) $(requests GET)" "10 6 0"
equal "$(record .files)" "$(objects | wc -l)"
restore

step "a killed run is finished first, and runs do not overlap"
for lose_plan in false true; do
  echo three | tee vanishes{1,2} >/dev/null
  if $lose_plan; then # so that these changes of type are repeated
    mv to-dir swap && mv to-file to-dir && mv swap to-file
  fi
  mkfifo "$work/pause"
  PATH=$work/spy:$PATH BATCH_FILES=1 setsid eggs-rclone --config "$conf" job &>/dev/null &
  killed=$!
  await test -e "$work/paused"
  run 1 "another run"
  kill -9 -- -$killed
  wait $killed 2>/dev/null || true
  rm "$work"/pause{,d} vanishes{1,2}
  await flock -n "$work/state/lock" true
  equal "$(record .complete) $(snapshots) $(objects | grep vanishes)" "false [true,true] vanishes1"
  if $lose_plan; then rm -r "$work/state/plan"; fi
  run 0 "finishing the interrupted copy"
  equal "$(record .complete) $(snapshots) $(objects | sed -n /vanishes/p)" "true [true] "
done

step "a listed file that rclone does not find fails the run"
echo four >left-out
UNMOUNT=$work/state/new PATH=$work/spy:$PATH run 1 "uploaded 0 of the 1 files"
run 0 "finishing the interrupted copy"

step "what rclone cannot represent is reported until it is gone"
# getfattr prints a newline as \012 and a backslash as \134. A digit that follows is not part of the escape.
escaped=odd/$'bin\n1ary\\2'
echo five | tee odd/{a.rclonelink,q‛q,binary} "$escaped" >/dev/null
setfattr -n user.binary -v 0x000aff odd/bin*
run 6 "4 files are not copied"
equal "$(rclone cat "$DESTINATION/exceptions.txt" | tail -1)" 'without metadata: odd/bin␊1ary\2'
equal "$(rclone cat "$DESTINATION/tree/odd/bin␊1ary\\2")" five
rm "$escaped"
run 6 "3 files are not copied"
equal "$(rclone cat "$DESTINATION/exceptions.txt")" \
  $'not copied: odd/a.rclonelink\nnot copied: odd/q‛q\nwithout metadata: odd/binary'

step "restore with rclone"
restore
equal "$(kept "$mnt/restore/data")" "text-xattr holes "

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
commands runbook/restore-object-store.md '^(restic |mkdir |eggs policy)'
same "$data" "$mnt/restore$work/restic"
equal "$(kept "$mnt/restore$work/restic")" "setuid dir-owner dir-mode dir-mtime empty-dir link-owner acl default-acl \
text-xattr binary-xattr holes hard-link fifo device reserved-name "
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
eggs -q snapshot hold --undo /data "$base"
eggs -q snapshot remove /data "$base"
run 3 "lacks the snapshot"
echo stray | rclone rcat "$DESTINATION/tree/stray"
run 0 "1 deleted" --resync
restore
equal "$(snapshots)" "[true]"

step "the gateway's secret keys are never uploaded"
mkdir -p "$mnt/s3/bucket/.eggss3-upload"
echo one | tee "$mnt"/s3/bucket/{not.eggss3,.eggss3-upload/part} >/dev/null
setfattr -n user.binary -v 0x00 "$mnt/s3/bucket/.eggss3-upload/part" # would put it into the batch without metadata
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
mkdir -p "$mnt"/small/{empty,gone/sub,to-file/sub}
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
