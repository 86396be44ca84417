package storage

import "fmt"

// Corrupt means that a stored value is invalid for its key. A member that finds one must not lead.
type Corrupt struct{ Key, What string }

func (e *Corrupt) Error() string { return fmt.Sprintf("storage: %s: %s", e.Key, e.What) }
