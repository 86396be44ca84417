// Package explain says why the scheduler has moved, or has not moved, the replicas of a region or a
// store. It only reads the verdicts and operators that the coordinator has recorded.
package explain
