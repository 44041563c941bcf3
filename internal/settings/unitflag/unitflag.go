// Package unitflag defines flags for sizes and durations, in the notation of package units.
package unitflag

import (
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"eggsfs/internal/settings/units"
)

// Duration replaces f.DurationVar. It too accepts a minus sign, so the caller checks the range.
func Duration(f *pflag.FlagSet, to *time.Duration, name string, preset time.Duration, usage string) {
	*to = preset
	f.Var((*durationValue)(to), name, usage)
	if preset == 0 {
		f.Lookup(name).DefValue = "0" // the help omits this default, but would print "0s"
	}
}

type durationValue time.Duration

func (v *durationValue) Type() string   { return "duration" }
func (v *durationValue) String() string { return time.Duration(*v).String() }

func (v *durationValue) Set(text string) error {
	magnitude, negative := strings.CutPrefix(text, "-")
	d, err := units.ParseDuration(magnitude)
	if err != nil {
		return err
	}
	if negative {
		d = -d
	}
	*v = durationValue(d)
	return nil
}

// maxSizeBytes leaves room to add to a size without overflow.
const maxSizeBytes = 1 << 62

// Size defines a flag for a number of bytes.
func Size[T int | int64](f *pflag.FlagSet, to *T, name string, preset T, usage string) {
	*to = preset
	f.Var(sizeValue[T]{to}, name, usage)
}

type sizeValue[T int | int64] struct{ to *T }

func (v sizeValue[T]) Type() string   { return "size" }
func (v sizeValue[T]) String() string { return humanize.IBytes(uint64(*v.to)) }

func (v sizeValue[T]) Set(text string) error {
	n, err := units.ParseSize(text)
	if err != nil {
		return err
	}
	if n > maxSizeBytes {
		return fmt.Errorf("%q is more than %s", text, humanize.IBytes(maxSizeBytes))
	}
	*v.to = T(n)
	return nil
}
