// Package inspect has the commands `flotilla slow` and `flotilla region raft`, which show what the
// stores report about their slow requests and about a region's Raft state.
//
// It only calls the scheduler's HTTP API and prints the responses. It never contacts a store.
package inspect
