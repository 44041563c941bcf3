#!/bin/bash
# deb-test-inside.sh runs in the container of deb-test.sh, and prints "passed" at the end.
set -e
trap 'echo "failed at line $LINENO: $BASH_COMMAND"; journalctl -b --no-pager -n 60' ERR
say() { printf '\n== %s\n' "$*"; }
not() { if "$@"; then return 1; fi; }
settings=/etc/eggsfs/eggsnode.yaml

# What changes by itself, or belongs to other programs, does not count.
files() {
  find / -xdev -regextype egrep -regex '/(proc|tmp|mnt|var/(log|tmp|cache/man|lib/(dpkg|plocate|systemd))|etc/[a-z]+-)' \
    -prune -o -print | sort
}
new_files() { files | comm -13 /tmp/files -; }
files >/tmp/files

say "installed, nothing runs, and nothing starts without settings"
dpkg -i /eggsfs.deb
[ "$(systemctl is-enabled eggsnode)" = disabled ]
not systemctl start eggsnode
[ "$(systemctl is-active eggsnode)" = failed ]
systemd-analyze --man=no verify eggsnode.service eggss3.service eggsfuse@mnt-eggs.service eggs-mirror@ann.service
systemd-analyze --man=no verify eggs-rclone@data.service eggs-rclone@data.timer
man -w eggs-status mount.eggs || [ -e /usr/share/man/man1/eggs-status.1.gz ]
for page in $(awk '$1 == "runbook_url:" { print $2 }' /usr/share/eggsfs/prometheus/eggsfs.rules.yml); do
  [ -s "/usr/share/doc/eggsfs/$page" ]
done
[ -s /usr/share/eggsfs/prometheus/eggsfs-dashboard.json ]

say "a cluster of one node"
sed -i 's|^#data:|data:|' "$settings"
systemctl enable --now eggsnode
systemctl status eggsnode --no-pager | head -12
install -m 600 /var/lib/eggsfs/cluster.key /etc/eggsfs/
eggs status
node=$(systemctl show -P MainPID eggsnode)
[ "$(stat -c %U /proc/$node)" = eggsfs ]
[ "$(cat /proc/$node/timerslack_ns)" = 500000 ]

say "a mount by fstab: mount -a, and systemd"
mkdir /mnt/eggs
echo "127.0.0.1:3447 /mnt/eggs eggs _netdev,nofail,x-systemd.mount-timeout=6min 0 0" >>/etc/fstab
systemctl daemon-reload
mount -a
findmnt /mnt/eggs
cp -a /usr/share/doc /mnt/eggs/
mount -a
umount /mnt/eggs
systemctl start mnt-eggs.mount
diff -r --no-dereference /usr/share/doc /mnt/eggs/doc

say "updatedb stays out"
systemctl start plocate-updatedb
locate -c /usr/share/doc
[ "$(locate -c /mnt/eggs/doc/ || true)" = 0 ]
updatedb # by hand it has only its own settings
[ "$(locate -c /mnt/eggs/doc/)" -gt 100 ]

say "a node that was killed, or has crashed, comes back"
for restart in 1:KILL 2:QUIT; do # Go ends at SIGQUIT as in a crash
  kill -"${restart#*:}" "$(systemctl show -P MainPID eggsnode)"
  until [ "$(systemctl show -P NRestarts eggsnode)" = "${restart%:*}" ] && systemctl is-active --quiet eggsnode; do
    sleep 0.2
  done
done
diff -r --no-dereference /usr/share/doc /mnt/eggs/doc
systemctl stop mnt-eggs.mount
sed -i '/ eggs /d' /etc/fstab

say "so does a killed mount, by the template unit"
echo EGGS_CLUSTER=127.0.0.1:3447 >/etc/eggsfs/mnt-eggs.conf
systemctl start eggsfuse@mnt-eggs
kill -9 "$(systemctl show -P MainPID eggsfuse@mnt-eggs)"
until diff -r --no-dereference /usr/share/doc /mnt/eggs/doc >/dev/null 2>&1; do sleep 0.2; done
[ "$(systemctl show -P NRestarts eggsfuse@mnt-eggs)" = 1 ]
umount /mnt/eggs
until [ "$(systemctl is-active eggsfuse@mnt-eggs)" = inactive ]; do sleep 0.2; done

say "the key is replaced, where the node's user can write the file and not the folder"
chown eggsfs: /etc/eggsfs/cluster.key
sed -i 's|^#key-file:.*|key-file: /etc/eggsfs/cluster.key|' "$settings"
systemctl restart eggsnode
old=$(grep ^eggsfs-key /etc/eggsfs/cluster.key)
eggs key rotate
eggs key rotate --finish
[ "$(grep ^eggsfs-key /etc/eggsfs/cluster.key)" != "$old" ]
systemctl restart eggsnode
eggs status

say "S3: the unit reads the settings, and so do the commands"
sed -i 's|^#region:.*|region: here|' /etc/eggsfs/eggss3.yaml
systemctl start eggss3
until journalctl -u eggss3 | grep 'ready: S3 at http://127.0.0.1:9000, region here'; do sleep 0.2; done
eggss3 user add me
[ "$(eggss3 user list | wc -l)" = 2 ]
systemctl reload eggss3
systemctl stop eggss3
[ "$(systemctl show -P Result eggss3)" = success ]

say "S3 with a client key: it runs as its own user, and its key is renewed in a rotation"
eggs key make --role client s3 -o /etc/eggsfs/eggss3.key
chown eggss3: /etc/eggsfs/eggss3.key
sed -i 's|^#key-file:.*|key-file: /etc/eggsfs/eggss3.key|' /etc/eggsfs/eggss3.yaml
systemctl daemon-reload
systemctl start eggss3
[ "$(stat -c %U "/proc/$(systemctl show -P MainPID eggss3)")" = eggss3 ]
old=$(cat /etc/eggsfs/eggss3.key)
eggs key rotate
while [ "$(cat /etc/eggsfs/eggss3.key)" = "$old" ]; do sleep 0.2; done
eggs key rotate --finish
systemctl restart eggss3
systemctl stop eggss3
rm /etc/eggsfs/eggss3.key

say "a mirror: the unit copies, comes back when killed, and stays stopped when fenced"
eggs volume make /ann
eggs volume make /replica
eggs put /usr/share/eggsfs/mirror.conf /ann/file
eggs key make --role client --volume /ann ann -o /etc/eggsfs/ann.key
chown eggsfs: /etc/eggsfs/ann.key
eggs mirror follow /replica 127.0.0.1:3447/
not systemctl start eggs-mirror@ann
sed 's|^VOLUME=.*|VOLUME=/replica|; s|^#OPTIONS=.*|OPTIONS=--every 1s|' /usr/share/eggsfs/mirror.conf >/etc/eggsfs/mirror-ann.conf
systemctl enable --now eggs-mirror@ann
until eggs cat /replica/file 2>/dev/null | cmp -s - /usr/share/eggsfs/mirror.conf; do sleep 0.2; done
kill -9 "$(systemctl show -P MainPID eggs-mirror@ann)"
eggs mkdir /ann/later
until eggs stat /replica/later >/dev/null 2>&1 && [ "$(systemctl show -P NRestarts eggs-mirror@ann)" = 1 ]; do sleep 0.2; done
systemctl stop eggs-mirror@ann
[ "$(systemctl show -P Result eggs-mirror@ann)" = success ]
eggs mkdir /ann/last
systemctl start eggs-mirror@ann
until eggs stat /replica/last >/dev/null 2>&1; do sleep 0.2; done
eggs mirror run /replica --source-key-file /etc/eggsfs/ann.key --once
until [ "$(systemctl is-active eggs-mirror@ann)" = failed ]; do sleep 0.2; done
[ "$(systemctl show -P ExecMainStatus eggs-mirror@ann)" = 7 ]
rm /etc/eggsfs/mirror-ann.conf /etc/eggsfs/ann.key

say "a node that can't become ready blocks neither logins nor the end of the boot"
systemctl stop eggsnode
cp "$settings" /tmp/settings
printf 'data: /var/lib/eggsfs/other\njoin: [127.0.0.1:1]\nkey-file: /etc/eggsfs/cluster.key\n' >"$settings"
systemctl enable eggsfuse@mnt-eggs eggss3
systemctl restart --no-block eggsnode eggsfuse@mnt-eggs eggss3
timeout 30 systemctl restart remote-fs.target systemd-user-sessions.service multi-user.target
[ "$(systemctl is-active eggsnode)" = activating ]
systemctl disable --now eggsfuse@mnt-eggs eggss3
systemctl stop eggsnode
cp /tmp/settings "$settings"
systemctl start eggsnode

say "an upgrade leaves the node running"
node=$(systemctl show -P MainPID eggsnode)
dpkg -i /eggsfs.deb
[ "$(systemctl show -P MainPID eggsnode)" = "$node" ]

say "removed and purged: only data stays"
rm /etc/eggsfs/mnt-eggs.conf
dpkg -r eggsfs
[ "$(systemctl is-active eggsnode)" != active ]
dpkg -P eggsfs
left=$(new_files | sed 's|^\(/var/lib/eggsfs\)/.*|\1|' | uniq)
echo "$left"
[ "$left" = "$(printf '%s\n' /etc/eggsfs /etc/eggsfs/cluster.key /var/lib/eggsfs)" ]
[ "$(ls /etc/eggsfs)" = cluster.key ]
getent passwd eggsfs

say "without data only the users stay"
rm -r /etc/eggsfs /var/lib/eggsfs
dpkg -i /eggsfs.deb
dpkg -P eggsfs
left=$(new_files)
[ -z "$left" ] || { echo "$left"; false; }
getent passwd eggsfs eggss3
echo passed
