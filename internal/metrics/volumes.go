package metrics

// VolumeNearLimit is the fraction of a limit from which the status and the alert report a volume.
const VolumeNearLimit = 0.9
