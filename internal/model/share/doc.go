// Package share decides which parts of a new file refer to the spans of another one, instead of being sent again. It
// serves the next version of a changeable file (plan.go, pieces.go, series.go) and copies (copy.go). See
// docs/adr/0047.
//
// Only whole spans can be shared, and only by a file of the same shard. The caller sends all other bytes itself. So
// whatever this package decides, the content is right: it only trades bytes sent now against extents and retained space
// later.
package share
