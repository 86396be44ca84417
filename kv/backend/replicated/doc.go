// Package replicated implements backend.Backend on a raftstore.Store.
//
// Writes go through Raft and return once applied on this store; views are linearizable.
// Callers wait through env, so the package also runs in a simulation. Package backend
// documents the errors and unknown outcomes.
//
// The package holds no state. The caller opens and closes the Store.
package replicated
