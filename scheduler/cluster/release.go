package cluster

import "github.com/flotillakv/flotilla/proto/storefacts"

// Release returns the release of Flotilla with which the store registered last, or "" if it
// reported none.
func (s *Store) Release() string { return storefacts.Release(s.Meta.XXX_unrecognized) }
