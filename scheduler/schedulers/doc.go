// Package schedulers spreads leaders, bytes and traffic evenly over the stores.
//
// A Scheduler looks at one State and proposes one change. The caller builds the operator, counts it
// in the next State, and asks again. Each scheduler has a file:
//
//	evict_leader.go    takes all leaders from a store
//	grant_leader.go    gives a store all leaders that it can have
//	balance_hot.go     relieves the store with the most traffic
//	balance_region.go  evens out bytes, and relieves full disks
//	balance_leader.go  evens out the number of leaders, after leader_zones.go has chosen their zone
//	merge_region.go    merges small and idle neighbours
//
// Scatter is no Scheduler: it places a group of new regions once, on request.
//
// Eight rules keep the schedulers from undoing their own work or each other's:
//   - A move must narrow a gap, and the gap must exceed a tolerance.
//   - No leader moves down in replication.leader-zones, and no region loses its replica in the first
//     two of them, except off a full disk.
//   - Running operators count as done.
//   - No move for bytes or leaders takes a store's traffic near the level at which it is relieved.
//   - Nothing returns to a store that it left within schedule.region-rest-time. Only the leader of
//     an idle region may, as the last way to even out the numbers.
//   - Within that time, only a store far above the mean passes on a replica that it received.
//   - Within that time, a scattered region goes only to a store that has joined since, or off a full
//     disk. Its leader also moves if an election or an eviction has displaced it.
//   - A region with next to no data moves only to even out the number of such regions.
//
// The package reads no clock and draws no random numbers.
package schedulers
