// Package decided lets a resolver tell a store that it has found a secondary key of an async
// commit committed. The store then commits the primary key at that time, even below the minimum
// commit timestamp of its lock. TiKV's protocol has no field for that.
//
// The mark travels in an unknown field of ResolveLockRequest. Stores of earlier releases ignore
// it, and commit the primary key for every resolver.
package decided
