package blockd

import "eggsfs/eggs"

// spinning reports whether the disk is scheduled and read as a hard disk. The result can change while it is served.
func (s *service) spinning() bool { return s.config.Class == eggs.ClassHDD || s.seeks.Load() }

// measure updates whether a disk without a class behaves like a hard disk. Simulated disks are left out, since they
// share a device.
func (s *Server) measure(d *service) (changed bool) {
	if d.config.Class != eggs.ClassAny || d.config.Device == "" {
		return false
	}
	seeks := d.diskDir.Seeks()
	if d.seeks.Swap(seeks) == seeks {
		return false
	}
	s.log.Info("the measured access time of a disk has changed", "disk", d.name(), "hard_disk", seeks)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setRepairRates()
	return true
}
