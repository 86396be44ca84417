// Package quorum is the arithmetic of majorities: the number that a quorum has reached,
// and the result of a vote.
//
// Majority is one set of voters; Joint is the two sets of a configuration change in
// progress, both of which must agree. Each answers two questions. Reached takes a number
// per voter (the index it has, the heartbeat round it answered, the tick at which it was
// heard) and returns the largest number that a quorum is at or beyond. Vote takes a
// ballot per voter and returns a Result.
//
// Both are monotone: raising a voter's number, or casting an open ballot, never
// lowers Reached and never turns a Won or Lost into something else. A quorum of
// voters always meets any other quorum of the same set, which is all that Raft
// asks of it.
//
// The package knows neither logs nor messages, and it keeps nothing.
package quorum
