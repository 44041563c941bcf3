package acl

// Denial is the cause of an error of Kind Permission that concerns one user, unlike that of a revoked key.
type Denial string

func (d Denial) Error() string { return string(d) }
