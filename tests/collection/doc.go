// Package collection tests the stores' garbage collection and range deletion on whole clusters.
// Three long tests run real processes: `make campaign NAME=gc-disk` measures their disks under
// steady updates, `make bench NAME=gc-latency` measures what collection costs other requests, and
// `make campaign NAME=queue` checks that a queue gets neither slower nor larger with time.
//
// `make bench NAME=gc-latency` alternates between windows of three seconds in which gc.rows-per-sec
// has its default and a fiftieth of it. That cancels the host's changes of speed. It also spreads
// the later compactions of the deleted rows over both kinds of window, so the ratio leaves their
// cost out.
package collection
