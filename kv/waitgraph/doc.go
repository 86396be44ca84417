// Package waitgraph finds deadlocks in the waits that stores report. It is a deterministic state
// machine.
//
// Each report replaces all edges of its store, so a new Graph is complete after one report of each
// store. The reports are from different moments, and a cycle among them may never have existed. So
// the graph asks the stores about every edge of a cycle. An edge that is confirmed existed both
// before and after the cycle was found. If all are, they existed at the same moment.
//
// The wait of the cycle that began last is then ended. Until it is gone, no edge of that cycle
// counts for another one, so a ring loses exactly one member.
package waitgraph
