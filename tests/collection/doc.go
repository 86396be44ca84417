// Package collection tests the stores' garbage collection and range deletion on whole clusters.
// Two long tests run real processes: `make gc-disk` measures their disks under steady updates, and
// `make gc-latency` measures what collection costs other requests.
package collection
