// Package inspector keeps the findings of a leading scheduler up to date. It collects the state of
// the cluster, and package finding decides.
//
// Every request inspects the cluster, so that it sees the present. A loop also does so while nobody
// asks, so that each finding knows when it began. The loop takes a small part of a processor however
// many regions there are, but notices within a second that a store has failed or is back.
package inspector
