// Package replica decides whether one replica of a region works. The health report and the failures
// that the cluster survives both count by it, so they agree. It also knows which stores are too weak
// to lead, and which links between stores are broken.
//
// The package is pure.
package replica
