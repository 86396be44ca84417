// Package healthtest provides typical cluster states and the expected report for each. The tests
// of health, of the scheduler's HTTP API and of `flotilla status` use the same table.
package healthtest
