// Package lru gives the caches of golang-lru behind an interface. The compiler instantiates the methods of a generic
// type again in each package that can reach the type through a field. For the caches of the client that is most
// packages, and more code than most of them have themselves.
package lru

import hashicorp "github.com/hashicorp/golang-lru/v2"

// Cache evicts the least recently used entry. It is safe for concurrent use.
type Cache[K comparable, V any] interface {
	Add(key K, value V) (evicted bool)
	Get(key K) (value V, ok bool)
	Peek(key K) (value V, ok bool) // is not a use
	Contains(key K) bool           // is not a use
	Remove(key K) (present bool)
	RemoveOldest() (key K, value V, ok bool)
	Values() []V // from the oldest
	Len() int
	Purge()
}

// New returns a cache of at most size entries, which must be positive.
func New[K comparable, V any](size int) Cache[K, V] {
	cache, err := hashicorp.New[K, V](size)
	if err != nil {
		panic(err)
	}
	return cache
}
