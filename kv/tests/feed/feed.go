// Package feed lets tests/sim/watches reach the store's change feed, which Go hides from packages
// outside kv. Like everything in a tests directory, it is not for users and may change at any time.
package feed

import "github.com/flotillakv/flotilla/kv/feed"

// The types that the simulation uses.
type (
	ChangeBuffer = feed.ChangeBuffer
	ClosedTimes  = feed.ClosedTimes
	Feed         = feed.Feed
	Limits       = feed.Limits
	Options      = feed.Options
	Watch        = feed.Watch
	Watcher      = feed.Watcher
)

// Their constructors.
var (
	New             = feed.New
	NewChangeBuffer = feed.NewChangeBuffer
)
