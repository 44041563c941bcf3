// Package keys lists, renews and revokes restricted keys, issues those of volumes, and rotates the cluster's key.
package keys
