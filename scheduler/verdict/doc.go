// Package verdict keeps the reasons for the scheduler's decisions.
//
// The checker and the schedulers write a verdict in a List at the place in their code where they
// decide. A Journal keeps the newest lists, and `flotilla explain` prints from it. Nothing computes
// a reason afterwards, so an explanation cannot disagree with a decision.
package verdict
