package metrics

import "time"

// MirrorAbandonedAfter is the age from which the snapshot of a mirror's round counts as abandoned: longer than most
// outages of a site. The texts of the status and of the alert say "seven days".
const MirrorAbandonedAfter = 7 * 24 * time.Hour
