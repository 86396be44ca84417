// Package replica decides whether one replica of a region works. The health report and the failures
// that the cluster survives both count by it, so they agree.
//
// The package is pure.
package replica
