// Package detector connects the stores to the deadlock detector, over gRPC.
//
// The detector is the store that leads the first region. Every store has a Service, which rejects
// reports while its store is not that leader, and a Client, which then asks the scheduler again.
// Nothing is handed over when the leader changes, because each report is complete.
//
// Only a store with waiters sends reports. Pessimistic locks need a feature level, so all stores
// have the service by then.
package detector
