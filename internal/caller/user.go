package caller

// User returns the name to which permissions are granted, or "" for the zero Identity.
func (id Identity) User() string { return id.user }
