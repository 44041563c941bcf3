// Package peers lists the programs that are connected to a cluster, and evicts them. It needs the cluster key.
package peers
