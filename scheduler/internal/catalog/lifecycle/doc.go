// Package lifecycle decides how the catalog of keyspaces changes. It is deterministic.
//
// An administrator's request only records a goal. A [Machine] then takes the steps to it. It keeps
// nothing that a new leader needs: after a failover, the current step begins again.
//
// The first keyspace of API V2 reserves the two ranges of that API:
//
//  1. Splitting: the stores confirm the kind of data, and regions are split at the outer bounds.
//  2. Closed: every store with a replica in the ranges confirms that it refuses V1 writes.
//  3. Every region there is split once more. Its new epoch stops the writes that a store has
//     admitted but not yet applied.
//  4. The ranges are read. If they are empty they are Reserved, and otherwise all is undone.
//
// A keyspace is enabled when the stores have confirmed its id, and its bounds exist. So a scheduler
// that replaces a lost one cannot give out an id that has data.
//
// A dropped keyspace is archived when every store with a replica of it has confirmed that it is
// disabled. Its data is then deleted. Because a prefix can be used again, its regions are split and
// read afterwards, as in steps 3 and 4: that stops delayed deletions as well as delayed writes.
//
// Only step 2 and archiving wait for a store that is down. It could return with an older catalog,
// become a leader without reaching the scheduler, and accept writes.
package lifecycle
