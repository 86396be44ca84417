// Package slowlog keeps a store's last slow requests in memory.
//
// A request that is not slow costs one comparison here. A slow one is encoded at once, so that
// readers hold the log's mutex only to copy slices.
package slowlog
