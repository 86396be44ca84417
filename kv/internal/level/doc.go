// Package level puts feature levels in force on a store. Package feature says which level a
// feature has.
//
// A level comes into force in these steps:
//
//  1. A store that wants to use a feature asks the scheduler for the level of that feature.
//  2. If every store has registered with at least that level, the scheduler marks its own directory
//     and records the level. From then on it registers no older store.
//  3. The store marks its directory, and only then proposes data of the feature.
//  4. A marked store announces the level on each of its Raft streams before the next message. The
//     receiver marks its directory before it reads on, and an older release ends the stream.
//
// So data of a level passes only from one marked directory to another, and no store waits for one
// that is down. The steps repeat for each higher level. A level that is held back does not affect
// the features of lower levels.
package level
