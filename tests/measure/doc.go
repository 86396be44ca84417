// Package measure has what the benchmarks share: the loop that sends a load, runs in alternating
// pairs, and statistics.
//
// The speed of a shared machine drifts, while the ratio of two adjacent runs is stable. A
// comparison therefore runs its sides in turn with [Alternate], and reports their [Ratio].
package measure
