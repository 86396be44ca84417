// Package collection tests the stores' garbage collection and range deletion on whole clusters.
// Three long tests run real processes: `make gc-disk` measures their disks under steady updates,
// `make gc-latency` measures what collection costs other requests, and `make queue` checks that a
// queue gets neither slower nor larger with time.
package collection
