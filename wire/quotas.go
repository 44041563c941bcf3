package wire

import (
	"cmp"
	"slices"
)

// MaxFullestQuotas is how many directories a QuotaSummary names: as many as the status names volumes.
const MaxFullestQuotas = 20

// IsNearLimit reports whether nine tenths of a limit are used. The limit 0 is none. Apply depends on the result.
func IsNearLimit(used, limit uint64) bool { return limit != 0 && used >= limit-limit/10 }

// fill returns the larger of the used fractions of the two limits.
func (u *QuotaUsage) fill() (fraction float64) {
	if u.MaxBytes != 0 {
		fraction = float64(u.Bytes) / float64(u.MaxBytes)
	}
	if u.MaxFiles != 0 {
		fraction = max(fraction, float64(u.Files)/float64(u.MaxFiles))
	}
	return fraction
}

// Add counts so many more directories, and keeps those of fullest that are among the fullest of all.
func (s *QuotaSummary) Add(count uint64, fullest ...*QuotaUsage) {
	s.Count += count
	for _, u := range fullest {
		i, _ := slices.BinarySearchFunc(s.Fullest, u, func(a, b *QuotaUsage) int {
			return cmp.Or(cmp.Compare(b.fill(), a.fill()), cmp.Compare(a.Dir, b.Dir))
		})
		s.Fullest = slices.Insert(s.Fullest, i, u)
		s.Fullest = s.Fullest[:min(len(s.Fullest), MaxFullestQuotas)]
	}
}
