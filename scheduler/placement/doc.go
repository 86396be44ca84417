// Package placement decides which stores may hold a replica.
//
// Fit returns the reason that a store cannot take a replica of a region, worded for users.
// Best picks one of the stores that can, preferring free space. The only placement rule is
// that a region's replicas are on different stores; labels are ignored.
//
// Both are pure functions of a view of the cluster.
package placement
