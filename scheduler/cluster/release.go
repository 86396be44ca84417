package cluster

import "github.com/flotillakv/flotilla/internal/pb/extpb"

// Release returns the release of Flotilla with which the store registered last, or "" if it
// reported none.
func (s *Store) Release() string { return extpb.Store(s.Meta).Release() }

// SingleProcess reports whether flotilla server ran the store when it registered last.
func (s *Store) SingleProcess() bool { return extpb.Store(s.Meta).SingleProcess() }
