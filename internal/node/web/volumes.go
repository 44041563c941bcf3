package web

import (
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
)

// volumesPanel shows the fullest volumes.
type volumesPanel struct {
	Text string
	Rows []volumeRow
}

type volumeRow struct {
	Name, Bytes, Files, Stored string
	NearLimit                  bool
}

// volumes returns nil if no node reports volumes.
func (l *model) volumes() *volumesPanel {
	list := health.Volumes(l.st.Nodes)
	if list == nil {
		return nil
	}
	p := &volumesPanel{Text: health.VolumesText(list)}
	for i, v := range list.Volumes {
		p.Rows = append(p.Rows, volumeRow{
			Name: health.VolumeName(v), NearLimit: i < int(list.NearLimit), // the fullest come first
			Bytes: display.BytesOfLimit(v.Bytes, v.MaxBytes), Files: display.CountOfLimit(v.Files, v.MaxFiles),
			Stored: display.BytesOfLimit(v.Stored, v.MaxStored),
		})
	}
	return p
}
