package treesync

import "iter"

// Visited is All with the unchanged entries that Apply also gets. Those include the root, and each directory whose
// policies or times differ.
func (s *Changes) Visited() iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for record := range s.sorted.Sorted() {
			if !yield(decode(record), nil) {
				return
			}
		}
		if err := s.temp.Err(); err != nil {
			yield(Change{}, err)
		}
	}
}
