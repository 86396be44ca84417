package node

import "github.com/flotillakv/flotilla/datadir"

// The errors of a data directory.
type (
	DirLocked  = datadir.Locked
	DirNewer   = datadir.Newer
	DirDamaged = datadir.Damaged
	DirForeign = datadir.Foreign
)
