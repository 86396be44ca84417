package lab6

import (
	"fmt"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/twophase"
)

type (
	state   = twophase.State
	oneCase = twophase.Case
)

const key = "k"

// lockAt returns a lock of the transaction that started at a time.
func lockAt(t *judge.T, start uint64) Lock {
	r := t.Rand()
	return Lock{Start: start, Primary: []string{key, "a"}[r.IntN(2)], TTL: 1000 + r.Uint64N(3000), Value: fmt.Sprint("v", start)}
}

// puts returns versions, from pairs of a start and a commit time.
func puts(times ...uint64) (versions []Version) {
	for i := 0; i < len(times); i += 2 {
		versions = append(versions, Version{Start: times[i], Commit: times[i+1], Value: fmt.Sprint("v", times[i])})
	}
	return versions
}

func prewrite(t *judge.T, steps func() Steps, lock Lock, cases ...oneCase) {
	for _, c := range cases {
		c.Check(t, key, fmt.Sprintf("Prewrite(%v)", lock), func(k *Key) any { return steps().Prewrite(k, lock) })
	}
}

func commit(t *judge.T, steps func() Steps, start, at uint64, cases ...oneCase) {
	for _, c := range cases {
		c.Check(t, key, fmt.Sprintf("Commit(start %d, commit %d)", start, at), func(k *Key) any { return steps().Commit(k, start, at) })
	}
}

func locks(t *judge.T, steps func() Steps) {
	at := twophase.Times(t)
	mine := lockAt(t, at[4])
	prewrite(t, steps, mine,
		oneCase{Rule: "a prewrite puts its lock on a free key, and writes no version", After: &state{Lock: mine}},
		oneCase{Rule: "the lock of an older transaction rejects a prewrite", Before: state{Lock: lockAt(t, at[1])}, Want: ErrLocked},
		oneCase{Rule: "the lock of a younger transaction rejects a prewrite too", Before: state{Lock: lockAt(t, at[7])}, Want: ErrLocked},
	)
	mine.Delete, mine.Value = true, ""
	prewrite(t, steps, mine, oneCase{Rule: "a delete needs a lock, like a put", After: &state{Lock: mine}})
}

func conflicts(t *judge.T, steps func() Steps) {
	at := twophase.Times(t)
	mine := lockAt(t, at[4])
	earlier, justThen := puts(at[2], at[3], at[0], at[1]), puts(at[2], at[4])
	prewrite(t, steps, mine,
		oneCase{Rule: "a commit after the transaction's start is a conflict", Before: state{Versions: puts(at[5], at[6], at[0], at[1])}, Want: ErrConflict},
		oneCase{Rule: "the commit time of the other transaction decides, not its start",
			Before: state{Versions: puts(at[2], at[4]+1)}, Want: ErrConflict},
		oneCase{Rule: "a committed delete conflicts like a put",
			Before: state{Versions: []Version{{Start: at[5], Commit: at[6], Delete: true}}}, Want: ErrConflict},
		oneCase{Rule: "commits before the transaction's start are no conflict",
			Before: state{Versions: earlier}, After: &state{Lock: mine, Versions: earlier}},
		oneCase{Rule: "a commit at exactly the transaction's start is in its snapshot, and is no conflict",
			Before: state{Versions: justThen}, After: &state{Lock: mine, Versions: justThen}},
		oneCase{Rule: "a transaction that was rolled back has written nothing, and is no conflict",
			Before: state{RolledBack: []uint64{at[7], at[3]}}, After: &state{Lock: mine, RolledBack: []uint64{at[7], at[3]}}},
	)
}

func commits(t *judge.T, steps func() Steps) {
	at := twophase.Times(t)
	mine := lockAt(t, at[4])
	deletes := Lock{Start: at[4], Primary: "a", TTL: 3000, Delete: true}
	empty := Lock{Start: at[4], Primary: "a", TTL: 3000}
	commit(t, steps, at[4], at[6],
		oneCase{Rule: "a commit adds the version and removes the lock",
			Before: state{Lock: mine, Versions: puts(at[0], at[1])}, After: &state{Versions: puts(at[4], at[6], at[0], at[1])}},
		oneCase{Rule: "the commit of a delete is a version too",
			Before: state{Lock: deletes}, After: &state{Versions: []Version{{Start: at[4], Commit: at[6], Delete: true}}}},
		oneCase{Rule: "an empty value is a value",
			Before: state{Lock: empty}, After: &state{Versions: []Version{{Start: at[4], Commit: at[6]}}}},
		oneCase{Rule: "a transaction cannot commit a key that it has not locked", Want: ErrNoLock},
		oneCase{Rule: "a commit never takes the lock of another transaction", Before: state{Lock: lockAt(t, at[2])}, Want: ErrNoLock},
		oneCase{Rule: "a commit never takes the lock of another transaction", Before: state{Lock: lockAt(t, at[5])}, Want: ErrNoLock},
	)
}

func repeats(t *judge.T, steps func() Steps) {
	at := twophase.Times(t)
	mine, other := lockAt(t, at[2]), lockAt(t, at[8])
	renewed := mine
	renewed.TTL += 5000
	done, overwritten := puts(at[2], at[3]), puts(at[6], at[7], at[4], at[5], at[2], at[3])
	marks := []uint64{at[5], at[2]}
	prewrite(t, steps, mine,
		oneCase{Rule: "a repeated prewrite finds its own lock, and succeeds", Before: state{Lock: mine}},
		oneCase{Rule: "a repeated prewrite changes nothing: a heartbeat may have extended the lock's time to live", Before: state{Lock: renewed}},
		oneCase{Rule: "a prewrite that arrives after its commit succeeds, and changes nothing", Before: state{Versions: done}},
		oneCase{Rule: "the transaction's own commit counts before newer versions", Before: state{Versions: overwritten}},
		oneCase{Rule: "the transaction's own commit counts before the lock of another", Before: state{Lock: other, Versions: done}},
		oneCase{Rule: "a transaction that was rolled back never locks the key again", Before: state{RolledBack: marks}, Want: ErrRolledBack},
		oneCase{Rule: "the transaction's own rollback counts before the records of others",
			Before: state{Lock: other, Versions: puts(at[6], at[7]), RolledBack: marks}, Want: ErrRolledBack},
	)
	commit(t, steps, at[2], at[3],
		oneCase{Rule: "a repeated commit succeeds, or its client would report a failure that is none", Before: state{Versions: done}},
		oneCase{Rule: "a repeated commit finds its version below newer ones", Before: state{Versions: overwritten}},
		oneCase{Rule: "a repeated commit succeeds, and leaves the lock of another transaction alone", Before: state{Lock: other, Versions: done}},
		oneCase{Rule: "a transaction that was rolled back never commits", Before: state{RolledBack: marks}, Want: ErrRolledBack},
		oneCase{Rule: "a transaction that was rolled back never commits", Before: state{Lock: other, RolledBack: marks}, Want: ErrRolledBack},
		oneCase{Rule: "a version belongs to the transaction with its start time", Before: state{Versions: puts(at[1], at[3])}, Want: ErrNoLock},
	)
}
