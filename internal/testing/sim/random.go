package sim

import "time"

// Seed decides all random choices. Each decision depends only on the name of its subject, never on earlier decisions.
// So the order of goroutines that run at the same instant does not matter.
type Seed uint64

// of returns a number for a thing, which is named by its parts.
func (s Seed) of(thing ...uint64) uint64 {
	h := mix(uint64(s) + 0x9e3779b97f4a7c15)
	for _, part := range thing {
		h = mix(h ^ mix(part+0x9e3779b97f4a7c15))
	}
	return h
}

// one reports true for one thing in n.
func (s Seed) one(n uint64, thing ...uint64) bool { return s.of(thing...)%n == 0 }

// between returns a time from lo to hi, to the nanosecond, so that no two things happen at the same instant.
func (s Seed) between(lo, hi time.Duration, thing ...uint64) time.Duration {
	return lo + time.Duration(s.of(thing...)%uint64(hi-lo))
}

// mix is a bijection that turns similar numbers into very different ones.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

// stream is the random stream of one goroutine. Its n-th number depends on the seed, on the stream's id and on n.
type stream struct {
	seed Seed
	id   uint64
	n    uint64
}

func (s *stream) next() uint64 {
	s.n++
	return s.seed.of(s.id, s.n)
}

// to returns a number below n.
func (s *stream) to(n int) int { return int(s.next() % uint64(n)) }

// pick returns an element of a list that is not empty.
func pick[T any](s *stream, list []T) T { return list[s.to(len(list))] }
