// Package traffic measures how much a replica is read and written, and finds the key that
// splits that load evenly.
//
// Every request adds to the Meter of its replica, which also keeps small samples of the keys.
// Heartbeats report the difference between two of its Counts. At the end of each window the
// store passes the sample of a busy region to SplitKey.
package traffic
