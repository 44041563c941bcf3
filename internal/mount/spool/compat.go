package spool

// DetachBase copies what is still needed of the base to the spill file, and releases the base. It is for clusters
// whose files cannot share spans, where nothing else keeps a replaced version.
func (f *File) DetachBase() error {
	o := f.over
	if !f.HasBase() {
		return nil
	}
	buf := make([]byte, min(o.baseLen, mib))
	for off := o.gapEnd(0, o.baseLen); off < o.baseLen; off = o.gapEnd(off, o.baseLen) {
		p := buf[:min(o.baseLen-off, int64(len(buf)))]
		if err := o.read(p, off); err != nil {
			return err
		}
		if !allZeros(p) {
			if err := f.admit(int64(len(p))); err != nil {
				return err
			}
			if err := o.write(p, off); err != nil {
				return err
			}
		}
		off += int64(len(p))
	}
	o.closeBase()
	return nil
}
