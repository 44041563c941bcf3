package blockd

import "eggsfs/eggs"

// spinning reports whether the disk is scheduled and read as a hard disk. The result can change while it is served.
func (s *service) spinning() bool { return s.config.Class == eggs.ClassHDD }
