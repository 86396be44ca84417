// Package backendtest is the conformance suite for backend.Backend. It ensures that tests
// on the local backend also hold for a real store.
//
// Run takes a function that opens a backend. Behaviour that needs several replicas, such
// as follower reads, is tested in package raftstore.
package backendtest
