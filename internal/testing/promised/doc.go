// Package promised uses each Go name that programs may rely on, with its type: those that the manual of the last
// release and "go doc eggsfs" show, and those that they need. A change that would break such a program breaks the build
// of this package. All other exported names may change.
//
// A release adds the names that its manual shows for the first time.
package promised

import (
	"context"

	"eggsfs/eggs"
)

type (
	ctx = context.Context
	id  = eggs.InodeID
)

// is compiles if its arguments are assignable to T. For functions and pointers that means the same type.
func is[T any](...T) {}
