// Package schedulers spreads regions evenly over the stores.
//
// Scatter spreads a group of newly split regions, which would otherwise all stay on the stores of
// their parent. There is no continuous balancing by leaders, regions or load yet.
//
// The package computes goals from views. It does not build operators or decide when to run.
package schedulers
