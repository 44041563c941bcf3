// Package upgrade tests upgrades of the real binaries: to the next protocol, from each release, and of a program
// that uses the library. `make upgrade` runs those from the releases, which have the build tag upgrade.
package upgrade
