// Package storefacts carries what the scheduler needs to know of a store and PD's heartbeat has no
// field for: the exact interval of its counts, and the sizes at which it splits regions.
//
// The facts travel in the unknown fields of pdpb.StoreStats, which other programs ignore. A store
// of an older release sends none. A store's release travels in the same way in its registration.
package storefacts
