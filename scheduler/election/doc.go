// Package election decides which scheduler member leads.
//
// An Elector campaigns for the leader key. While it holds the key, it runs one function
// with a context that ends with the leadership. All leader-only work uses that context,
// and its state is created for each term and discarded afterwards.
//
// A Leadership is one term, and is enforced in two ways. Guard is a condition of every
// write, so etcd rejects a deposed leader. Valid is checked before sending a response that
// involves no write, such as a timestamp. It is false as soon as the lease may have
// expired, counted from when the last renewal was sent.
//
// etcd restarts a lease when its own leader changes, which doubles the time without a leader. So
// among several members the leader also writes a pulse with each renewal, and a follower deletes
// the leader key when the pulse has not changed for one lease (pulse.go).
//
// Invariants: two Leaderships are never Valid at the same time, provided that clocks run
// at about the same speed; and a term that has ended never becomes Valid again.
package election
