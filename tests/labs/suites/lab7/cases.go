package lab7

import (
	"fmt"
	"math"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/twophase"
)

type (
	state   = twophase.State
	oneCase = twophase.Case
)

const (
	primaryKey   = "p"
	secondaryKey = "s"
	lastCounter  = 1<<LogicalBits - 1
)

func (s Status) String() string {
	if s.Commit == 0 {
		return fmt.Sprintf("%q", string(s.State))
	}
	return fmt.Sprintf("%q at %s", string(s.State), twophase.Time(s.Commit))
}

// times returns ten rising timestamps, each in a millisecond of its own.
func times(t *judge.T) [10]uint64 {
	at := twophase.Times(t)
	for i := range at {
		at[i] = at[i]<<LogicalBits + 1 + t.Rand().Uint64N(9)
	}
	return at
}

// lockAt returns a lock of the transaction that started at a time.
func lockAt(t *judge.T, start uint64) Lock {
	return Lock{Start: start, Primary: primaryKey, TTL: 1000 + t.Rand().Uint64N(3000), Value: "v"}
}

// lastMoment returns the last timestamp at which a lock has not expired.
func lastMoment(l Lock) uint64 { return l.Start + l.TTL<<LogicalBits | lastCounter }

// puts returns versions, from pairs of a start and a commit time.
func puts(times ...uint64) (versions []Version) {
	for i := 0; i < len(times); i += 2 {
		versions = append(versions, Version{Start: times[i], Commit: times[i+1], Value: "v"})
	}
	return versions
}

func rollbacks(t *judge.T, steps func() Steps) {
	at := times(t)
	start, mark, other := at[2], []uint64{at[2]}, lockAt(t, at[8])
	older, theirs := lockAt(t, at[1]), puts(at[3], at[4])
	for _, c := range []oneCase{
		{Rule: "a rollback removes the lock and leaves a mark", Before: state{Lock: lockAt(t, start)}, After: &state{RolledBack: mark}},
		{Rule: "a rollback leaves its mark without a lock too: the prewrite may still arrive", After: &state{RolledBack: mark}},
		{Rule: "a rollback leaves its mark, and leaves the lock of another transaction alone",
			Before: state{Lock: other}, After: &state{Lock: other, RolledBack: mark}},
		{Rule: "a rollback leaves its mark, and leaves the lock of another transaction alone",
			Before: state{Lock: older}, After: &state{Lock: older, RolledBack: mark}},
		{Rule: "a repeated rollback succeeds", Before: state{RolledBack: mark}},
		{Rule: "a repeated rollback leaves the lock of another transaction alone", Before: state{Lock: other, RolledBack: mark}},
		{Rule: "a commit is permanent", Before: state{Versions: puts(start, at[3])}, Want: ErrCommitted},
		{Rule: "a commit is permanent, also below newer versions and locks",
			Before: state{Lock: other, Versions: puts(at[4], at[5], start, at[3])}, Want: ErrCommitted},
		{Rule: "the commit of another transaction does not stop a rollback",
			Before: state{Versions: theirs}, After: &state{Versions: theirs, RolledBack: mark}},
	} {
		c.Check(t, secondaryKey, fmt.Sprintf("Rollback(start %s)", twophase.Time(start)), func(k *Key) any { return steps().Rollback(k, start) })
	}
}

func statuses(t *judge.T, steps func() Steps) {
	at := times(t)
	start, mark := at[2], []uint64{at[2]}
	mine, other := lockAt(t, start), lockAt(t, at[8])
	late := max(lastMoment(mine), lastMoment(other)) + 1
	ask := func(now uint64, ifMissing bool, c oneCase) {
		call := fmt.Sprintf("Status(start %s, now %s, rollBackIfMissing %t)", twophase.Time(start), twophase.Time(now), ifMissing)
		c.Check(t, primaryKey, call, func(k *Key) any { return steps().Status(k, start, now, ifMissing) })
	}
	alive, rolledBack, missing := Status{State: Alive}, Status{State: RolledBack}, Status{State: Missing}
	held, ended := state{Lock: mine}, &state{RolledBack: mark}
	for _, ifMissing := range []bool{false, true} {
		ask(start+1, ifMissing, oneCase{Rule: "a transaction with a young lock is alive", Before: held, Want: alive})
		ask(start+mine.TTL+1, ifMissing, oneCase{Rule: "a time to live counts milliseconds, not the timestamp's counter", Before: held, Want: alive})
		ask(lastMoment(mine), ifMissing, oneCase{Rule: "a lock lives to the end of the millisecond that is TTL after its start", Before: held, Want: alive})
		ask(at[0], ifMissing, oneCase{Rule: "a lock has not expired before its start", Before: held, Want: alive})
		for _, now := range []uint64{lastMoment(mine) + 1, math.MaxUint64} {
			ask(now, ifMissing, oneCase{Rule: "Status rolls back a lock that has expired", Before: held, Want: rolledBack, After: ended})
		}
		ask(late, ifMissing, oneCase{Rule: "a transaction with a version is committed, at the time of that version",
			Before: state{Versions: puts(start, at[3])}, Want: Status{Committed, at[3]}})
		ask(late, ifMissing, oneCase{Rule: "a transaction stays committed below the versions and locks of others",
			Before: state{Lock: other, Versions: puts(at[4], at[5], start, at[3])}, Want: Status{Committed, at[3]}})
		ask(at[9], ifMissing, oneCase{Rule: "a transaction with a mark is rolled back", Before: *ended, Want: rolledBack})
		ask(at[9], ifMissing, oneCase{Rule: "the lock of another transaction says nothing about this one",
			Before: state{Lock: other, RolledBack: mark}, Want: rolledBack})
	}
	ask(late, false, oneCase{Rule: "without rollBackIfMissing, a transaction without a record is missing", Want: missing})
	ask(late, false, oneCase{Rule: "the records of other transactions say nothing about this one, and stay",
		Before: state{Lock: other, Versions: puts(at[3], at[4]), RolledBack: []uint64{at[5]}}, Want: missing})
	ask(late, true, oneCase{Rule: "the answer RolledBack needs a mark, or a late prewrite could still commit", Want: rolledBack, After: ended})
	ask(late, true, oneCase{Rule: "Status leaves its mark, and leaves the lock of another transaction alone",
		Before: state{Lock: other}, Want: rolledBack, After: &state{Lock: other, RolledBack: mark}})
}

func resolves(t *judge.T, steps func() Steps) {
	at := times(t)
	start, commit, mark := at[2], at[3], []uint64{at[2]}
	mine, other := lockAt(t, start), lockAt(t, at[8])
	deletes := Lock{Start: start, Primary: primaryKey, TTL: 3000, Delete: true}
	resolve := func(commit uint64, c oneCase) {
		c.Check(t, secondaryKey, fmt.Sprintf("Resolve(start %s, commit %s)", twophase.Time(start), twophase.Time(commit)), func(k *Key) any {
			steps().Resolve(k, start, commit)
			return nil
		})
	}
	resolve(commit, oneCase{Rule: "the lock of a committed transaction becomes a version", Before: state{Lock: mine}, After: &state{Versions: puts(start, commit)}})
	resolve(commit, oneCase{Rule: "the lock of a committed delete becomes a version that deletes",
		Before: state{Lock: deletes}, After: &state{Versions: []Version{{Start: start, Commit: commit, Delete: true}}}})
	resolve(0, oneCase{Rule: "the lock of a transaction that was rolled back becomes a mark", Before: state{Lock: mine}, After: &state{RolledBack: mark}})
	for _, lock := range []Lock{{}, other} {
		const rule = "Resolve changes nothing when the transaction's lock is gone"
		resolve(commit, oneCase{Rule: rule, Before: state{Lock: lock, Versions: puts(start, commit)}})
		resolve(0, oneCase{Rule: rule, Before: state{Lock: lock, RolledBack: mark}})
	}
}
