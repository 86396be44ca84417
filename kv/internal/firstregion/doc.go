// Package firstregion gives a new cluster its first region, in such a way that data never has only
// one copy:
//
//  1. A new store takes an id, persists it, and registers. The scheduler accepts stores before
//     there is any region. Package node does this before it calls [Joiner.Join].
//  2. When as many stores have registered as a region has replicas, the one with the smallest id
//     creates the first region, with a peer on each of them, and asks the scheduler to accept it.
//     One such request wins.
//  3. Each store that the accepted region names creates its peer, from the same initial state. The
//     winner's peer stands for election at once.
//
// Any step may be repeated after a crash: ids are allocated again, registering and creating the
// peer are idempotent, and step 3 reads the region from the scheduler.
package firstregion
