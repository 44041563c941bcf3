// Package nfs tests mounts that the kernel's NFS server exports. The tests have the build tag nfs, and
// `make kernel-test` runs them under qemu.
package nfs
