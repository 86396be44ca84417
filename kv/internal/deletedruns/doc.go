// Package deletedruns remembers runs of deleted keys, so that scans can seek past them. The versions
// of a deleted key stay for gc.life-time, and every scan would otherwise read them. ADR 0064 gives
// the reasons for this design.
//
// A run is a range of encoded keys with a time. Every key in it has either no version, or a deletion
// at or before that time as its newest one. A run says nothing about locks. It describes the store's
// engine and not a region, so splits, merges and changes of leader do not affect it.
//
// A [Scan] begins before its view is taken. Its mvcc.Cursor skips the known runs and finds new ones,
// which enter the [Table] when the scan ends. Nothing is stored.
//
// Invariants:
//
//  1. A key is cut out of the runs before a new version of it becomes visible, and so is a range
//     before it is deleted or replaced (changes.go). A scan looks up runs after it has taken its
//     view, so it skips no version that the view has gained.
//  2. New runs omit the keys of all changes that had not ended when their scan began, because its
//     view may lack those.
//  3. A scan skips only runs that were in the table when it began. Its view is therefore no older
//     than the one in which they were found.
//  4. A scan skips only runs whose time is not after its own.
//
// Garbage collection needs no rule, because it removes a deletion only after the versions under it.
package deletedruns
