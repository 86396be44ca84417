// Package throttle holds clients' writes back while the engine has too much debt.
//
// An engine that cannot flush and compact fast enough eventually stops its writers for as
// long as it takes to write a table. All committed entries then wait, and so do the reads
// of them. The store therefore polls the engine's debt at every tick and slows clients'
// writes evenly before that happens. It holds them back and proposes them in order, at the
// rate of worker.Throttle. It never holds back reads, writes with raftstore.Write.Needed, admin
// commands or messages from other stores.
package throttle
