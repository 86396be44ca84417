// Package claims keeps other writers out of the ranges that a restore loads. ADR 0058 gives the
// reasons, and kv/bulk has the restore's side.
//
// A restore sends its claim to every store, because any of them may lead a region of its ranges. On
// each store, the claim is in one of three states:
//
//   - In force, as long as the restore renews it. The store accepts the writes that name the claim,
//     and rejects all other writes and claims in its ranges.
//   - Suspended, after an interruption of the restore or a restart of the store. The claim blocks
//     nobody, but the first write to its ranges ends it. Until then, a renewal puts it in force again.
//   - Ended. The store rejects its writes and its renewals.
//
// So if every store has had a claim from its beginning, and none has ended it, then a key that its
// ranges lack was not deleted by anybody. The rows cannot show that: a raw deletion and a range
// deletion leave nothing behind, and garbage collection removes the other deletions.
//
// A store that is down misses the claim. The protection of existing keys therefore does not rely on
// the other stores. A transactional batch reads its keys in its transaction. A raw batch is checked
// by its leader, which needs only its own claim to exclude concurrent writes (writers.go).
package claims
