// Package addressbook keeps the addresses of all stores in the data directory of one.
//
// With them, a store that restarts reaches the other replicas of its regions while the scheduler is
// down. A missing or damaged file is no failure: the store then waits for the scheduler.
package addressbook
