// Package canstop decides whether every Raft group keeps a majority when a store or a scheduler
// stops. It is pure. The scheduler and the command line collect its input.
//
// Heartbeats cannot show this: a store may have died since its last one, and a hibernating region
// reports only every few minutes. So the remaining processes must prove that they work, after the
// check has begun. For a store, the steps are:
//
//  1. A first survey of the stores finds each region's commit index.
//  2. In a second survey, each store exchanges a heartbeat with those that it would depend on, and
//     then reports its replicas again.
//  3. A replica counts if the scheduler judges it well, its store is ready, it leads or follows, and
//     it has applied the index of step 1. That index is fixed, so a busy replica can reach it.
//  4. Replicas that count, and that all reach each other, must be a majority of both halves of a
//     joint configuration, and of each set of voters that a running operator will create.
//
// A scheduler proves the same with a linearizable read, and by calling the others' peer ports.
//
// The verdict reserves nothing. Two callers that check different stores may both get a yes.
package canstop
