# install.sh BIN CHECKOUT WORK: the steps of TestInstallAndRestore, which gives it namespaces of its own.
# A machine is a network namespace and a set of /etc, /var/lib and /mnt. Functions stand in for systemctl, sudo, scp and mail.
set -eE
[ $$ = 1 ]
export work=$3
mount -t tmpfs -o size=16g none "$work"
trap 'echo "failed at line $LINENO: $BASH_COMMAND"; tail -n 20 "$work"/*/log' ERR
mkdir "$work/bin"
install "$1"/{eggs,eggsnode} "$work/bin"
cp -r "$2"/{docs,packaging} "$work"
cd "$work"
umask 022
printf '#!/bin/sh\ncat\n' >bin/mail
chmod 755 bin bin/mail
ip link add lan up type bridge

await() {
  for _ in {1..1200}; do
    if "$@" &>/dev/null; then return; fi
    sleep 0.2
  done
  "$@"
}
sudo() { setpriv --reuid "$2" --regid "$2" --clear-groups "${@:3}"; }
scp() {
  local words=("${@/#root@10.0.0./$work/}")
  cp "${words[@]/:/}"
}
systemctl() {
  local dir=$work/$machine
  [ "${!#}" = eggsnode ] || return 0
  if [ -e "$dir/pid" ]; then
    kill "$(<"$dir/pid")"
    await test ! -e "/proc/$(<"$dir/pid")/exe"
    rm "$dir/pid"
  fi
  [ "$1" != stop ] || return 0
  install -d -o eggsfs -g eggsfs -m 700 /var/lib/eggsfs
  : >"$dir/log"
  setpriv --reuid eggsfs --regid eggsfs --clear-groups eggsnode --config /etc/eggsfs/eggsnode.yaml &>>"$dir/log" &
  echo $! >"$dir/pid"
  [[ $* = *--no-block* ]] || await grep '^ready:' "$dir/log"
}
export -f await sudo scp systemctl

# on MACHINE SCRIPT
on() {
  echo "$1# $2" >&2
  machine=$1 PATH=/usr/local/bin:/usr/bin:/bin nsenter --net="$1/net" unshare --mount bash -ec '
    mount --bind bin /usr/local/bin
    for dir in mnt var/lib etc; do mount -c --rbind $machine/$dir /$dir; done
    cd /
    '"$2"
}

# block PAGE TEXT prints the first indented block of a page that contains the text, or a command that fails.
block() {
  awk -v RS= -v text="$2" '/^    / && index($0, text) { print; found = 1; exit } END { if (!found) print "false" }' \
    "docs/$1" | sed 's/^ *//'
}
guide() { on "$1" "$(block guide/install.md "$2")"; }
runbook() { on "$1" "$(block runbook/restore.md "$2" | sed "s|BACKUP|$backup|")"; }
settings() { block guide/install.md 'listen: ' >>"$1/etc/eggsfs/eggsnode.yaml"; }

# install_system MACHINE UID gives a machine a new system drive with the package.
install_system() {
  rm -rf "./$1/etc" "./$1/var"
  mkdir -p "$1"/{etc/eggsfs,var/lib}
  printf '%s::/:/bin/sh\n' root:x:0:0 "eggsfs:x:$2:$2" anna:x:1000:100 >"$1/etc/passwd"
  printf '%s:\n' root:x:0 "eggsfs:x:$2" users:x:100 >"$1/etc/group"
  cp packaging/eggsnode.yaml "$1/etc/eggsfs/"
}

for m in 1 2 3; do
  mkdir $m && touch $m/net && unshare --net=$m/net ip link set lo up
  ip link add to$m up master lan type veth peer eth0 netns ./$m/net
  nsenter --net=$m/net sh -c "ip address add 10.0.0.$m/24 dev eth0 && ip link set eth0 up"
  for d in d1 d2; do
    mkdir -p $m/mnt/$d
    mount -t tmpfs -o size=16g,mode=755 none $m/mnt/$d
  done
  install_system $m 901
done
settings 1
guide 1 'eggs key new'
for m in 1 2 3; do guide $m 'no-block eggsnode'; done
await on 1 'eggs status --exit-code'
guide 1 /home/anna
on 1 'eggs policy get /home' | grep -w 168h
on 2 "$(block guide/monitor.md 'COMMAND=')" 2>&1 | tee -a /dev/stderr | grep -w healthy

mkdir tree
cp -r docs/runbook tree/
for i in {1..12}; do head -c $((i ** 3 * 3000)) /dev/urandom >tree/$i; done
on 1 'eggs put -r $work/tree /home/anna/'
# A revocation brings the next backup forward, which spares the test an hour.
on 1 'eggs key make --role reader early -o $work/early.key && eggs key revoke early'
has_backup() { grep -a '"revoked_keys"' "$1"/mnt/d?/backups/*; }
for m in 1 2 3; do await has_backup $m; done
on 1 'eggs status'

for m in 1 2 3; do on $m 'systemctl stop eggsnode'; done
for m in 1 2 3; do
  install_system $m 902
  settings $m
  runbook $m 'chown -R'
  runbook $m 'sudo -u eggsfs eggsnode'
done
backup=$(runbook 1 'ls -t')
runbook 1 '--key-file /var/lib/eggsfs/cluster.key'
for m in 1 2 3; do
  on $m "$(block reference/node.md 'scp root@')"
  on $m 'systemctl start eggsnode'
done
await on 3 'eggs fsck'
on 3 'eggs get -r /home/anna/tree $work/restored && eggs cluster set retire-after=1h'
diff -r tree restored
await on 3 'eggs status --exit-code'
test -s "1$backup"

# The status names the remedy for a disk of another user.
on 3 'systemctl stop eggsnode && chown -R 901 /mnt/d2 && systemctl start eggsnode'
await on 3 'eggs status | grep "chown -R"'
on 3 'eggs status'
