# nfpm makes the Debian package of this; tools/deb.sh gives it the variables.
name: eggsfs
arch: ${ARCH}
version: ${DEB_VERSION}
version_schema: none
section: admin
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |
  distributed file system for large write-once files
  It survives the loss of disks and nodes without help, keeps what was
  deleted for a day, and says in words what is wrong. The package has the
  server (eggsnode), the mount (eggsfuse), an S3 gateway (eggss3) and the
  command line (eggs).
depends:
  - libc6 (>= ${GLIBC})
  - fuse3
  - systemd | systemd-standalone-sysusers | systemd-sysusers
suggests:
  - rclone
  - jq
  - attr
contents:
  - src: ${STAGE}/usr
    dst: /usr
    type: tree
    expand: true
  - src: ${STAGE}/etc/eggsfs/eggsnode.yaml
    dst: /etc/eggsfs/eggsnode.yaml
    type: config
    expand: true
  - src: ${STAGE}/etc/eggsfs/eggss3.yaml
    dst: /etc/eggsfs/eggss3.yaml
    type: config
    expand: true
  - src: ${STAGE}/etc/eggsfs/rclone-example.conf
    dst: /etc/eggsfs/rclone-example.conf
    type: config
    expand: true
scripts:
  postinstall: packaging/deb/postinst
  preremove: packaging/deb/prerm
  postremove: packaging/deb/postrm
deb:
  compression: xz
