// Package checker decides whether a region needs repair, and builds the operator for it.
//
// Check examines one region in a view of the cluster and takes the first action that applies:
//  1. Leave an unfinished joint configuration.
//  2. Replace a replica that is damaged, down for too long or on an offline store.
//  3. Add a missing replica.
//  4. Remove a surplus replica, a silent one first.
//  5. Transfer leadership away from the quarantined replica of a neighbour, or from a slow disk.
//  6. Move a replica to a store whose labels are farther from those of the other replicas.
//  7. Move a replica into a zone that is preferred for leaders, if the region has none there.
//
// The goal is the configured number of voters, spread over the labels, and no learners. Check
// depends only on its inputs, and says why it leaves a region that needs repair.
package checker
