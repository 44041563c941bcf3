package storecopy

import "sync/atomic"

// Progress says how far a copy, a verification or a restore is. Another goroutine may read it meanwhile.
type Progress struct {
	Done, Total atomic.Int64 // entries of the phase; Total is 0 if unknown
	Bytes       atomic.Int64 // of content that the phase has read
	phase       atomic.Pointer[string]
}

// Phase says what is being done, such as "uploading".
func (p *Progress) Phase() string {
	if phase := p.phase.Load(); phase != nil {
		return *phase
	}
	return "starting"
}

func (p *Progress) begin(phase string, total int64) {
	p.Done.Store(0)
	p.Bytes.Store(0)
	p.Total.Store(total)
	p.phase.Store(&phase)
}

func (p *Progress) advance() { p.Done.Add(1) }
