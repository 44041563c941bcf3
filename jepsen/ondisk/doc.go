// Package ondisk finds and damages the files and blocks of a node, whether it runs or not.
//
// A block is a file of its own (blockd/doc.go) or a record in a segment (internal/blockstore/segment/doc.go). The
// package has its own reader of these formats, so that a bug in the node's can't hide a block.
package ondisk
