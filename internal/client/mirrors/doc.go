// Package mirrors keeps the volume of a mirror read-only for all but one writer. It needs the cluster key, and copies
// nothing: package internal/maintenance/mirror does.
package mirrors
