// Package roundtrips has a test that counts the sequential round trips of the Go client's calls and
// of the gateway's requests. Others check the times of etcd's leases and of a change of sequencer.
//
// A real scheduler and three real stores run in the virtual time of package synctest, in which
// computing and disks take no time. Every link has the same delay, so the virtual duration of a
// call is its number of round trips, on any machine.
package roundtrips
