// Package rig assembles clusters in a test's process, and connects tests to clusters.
//
// [Start] gives a test each scheduler and store to configure, stop and restart, with or without
// TLS. [StartEmbedded] runs the product's own assembly, for a test that must begin with a healthy
// cluster whose replicas have caught up. A test that needs only what users have, such as a client,
// a virtual clock or a partition, uses package testcluster.
//
// A [User] opens connections to any of these clusters, or to one of real processes. Its [Router]
// sends requests in TiKV's protocol to the leader of a key, and splits, merges and moves regions.
//
// A function that returns no error fails the test instead. Servers and connections are closed when
// the test ends.
package rig
