// Package members runs the product's scheduler in the simulation, as two or three members over
// one metadata store.
//
// Each member runs the real election, id allocator, timestamp oracle, cluster model and
// coordinator, wired as in scheduler/server/term.go. A member has a drifting clock, and a wall
// clock that is up to an hour off and also steps. It is killed, paused, cut off and made to
// resign. The metadata store is a storage.Memory with leases on the true clock. Its requests are
// delayed, are lost, lose their responses, or take effect long after their caller has given up.
//
// Start with Group, Term and database. The Group brings its own clients of timestamps and ids;
// package stores supplies the stores and the administrator. These invariants hold at all times:
//
//   - Timestamps and ids are unique, and timestamps follow the order of real time.
//   - A term is valid only while it holds the leader key, and no write of a term takes effect
//     after it has lost the key.
//   - The regions of a term's model never overlap, and never return to an older state.
//   - No operator lowers a region's number of voters, or their isolation, without need.
//   - A new term does not balance before its regions have reported.
package members
