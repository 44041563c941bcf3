package verbs

import (
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// The column fields.

func noOpFields(request) protocols { return 0 }

func mkdirFields(r request) protocols {
	m := r.GetMkdir()
	return needs(wire.RegistrationVersion, m.GetDelegate() != nil) |
		needs(wire.VolumesVersion, m.GetNewVolume() != nil || len(m.GetXattrs()) > 0) |
		needs(wire.BudgetVersion, m.GetNewVolume().GetHistory() != nil) |
		needs(wire.HomesVersion, m.GetNewVolume().GetShards() != nil || m.GetNear() != 0 || m.GetSpread())
}

func rmdirFields(r request) protocols { return needs(wire.VolumesVersion, r.GetRmdir().GetVolume()) }

func linkOpFields(r request) protocols {
	return needs(wire.InheritVersion, r.GetLinkFile().GetBase() != nil)
}

func addLinkOpFields(r request) protocols {
	return needs(wire.ShortLinksVersion, r.GetAddLink().GetSource() != nil)
}

func moveFields(r request) protocols {
	return needs(wire.ObjectLockVersion, r.GetRenameFile().GetObjectLock() != nil)
}

// DiskLabelsMask is the bit of PutDisk.mask that sets path and drive.
const DiskLabelsMask = 32

// DiskAbsenceMask is the bit of PutDisk.mask that sets absent and offline_ns.
const DiskAbsenceMask = 64

func diskFields(r request) protocols {
	mask, d := r.GetPutDisk().GetMask(), r.GetPutDisk().GetDisk()
	return needs(wire.DriveVersion, mask&DiskLabelsMask != 0 || d.GetPath() != "" || d.GetDrive() != "") |
		needs(wire.AbsentDiskVersion, mask&DiskAbsenceMask != 0 || d.GetAutoDrain())
}

func keyFields(r request) protocols {
	return needs(wire.VolumesVersion, r.GetPutKey().GetKey().GetVolume() != 0)
}

func scheduleFields(r request) protocols {
	s := r.GetScheduleSnapshots()
	return needs(wire.SchedulePathVersion, s.GetPath() != "") | needs(wire.MonthlyVersion, retention.HasMonthly(s))
}

// The column touches.

func noNames(request) (touches, bool) { return nil, true }

func anyName(request) (touches, bool) { return nil, false }

func newName[M named](get func(request) M) func(request) (touches, bool) {
	return func(r request) (touches, bool) { return touches{}.entry(get(r)), true }
}

func removedDir(r request) (touches, bool) {
	m := r.GetRmdir()
	return touches{}.entry(m).inode(m.GetTarget()), m.GetTarget() != 0
}

func movedFile(r request) (touches, bool) {
	m := r.GetRenameFile()
	return touches{{m.GetFromDir(), m.GetFrom()}, {m.GetToDir(), m.GetTo()}}, true
}

func newLink(r request) (touches, bool) { return touches{}.link(r.GetAddLink()), true }

// The column grows.

func opGrows(request) bool { return true }

func noOpSpace(request) bool { return false }

func addsSchedule(r request) bool { return len(r.GetScheduleSnapshots().GetPeriods()) > 0 }
