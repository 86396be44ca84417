// Package expiry lets tests/sim/deadlines reach the store's expiry of keys, which Go hides from packages
// outside kv. Like everything in a tests directory, it is not for users and may change at any time.
package expiry

import (
	"github.com/flotillakv/flotilla/kv/expiry"
	"github.com/flotillakv/flotilla/kv/resolvelock"
)

// The types that the simulation uses.
type (
	Index   = expiry.Index
	Options = expiry.Options
)

// The functions that it uses.
var (
	New         = expiry.New
	NewIndex    = expiry.NewIndex
	ExpiredLock = resolvelock.Expired
)
