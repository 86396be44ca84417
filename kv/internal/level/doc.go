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
//
// A store whose directory is below feature.Floor takes these steps when it starts. For that level,
// step 2 ignores an older store that does not answer, because it can neither register again nor
// receive a Raft message. Meanwhile the store replicates, so that no region loses a voter, and a
// scheduler that replaces a lost one learns the regions. But it serves no client, deletes nothing,
// and is unfit to lead. Its directory therefore stays readable for the release that wrote it.
package level
