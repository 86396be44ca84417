// Package cgv208 runs the transactional suite with the client-go of August 2026. This
// client shares kvproto and gRPC with the product, so one go.mod requires both, and the
// tests start their cluster with package testcluster. The suite needs -tags=cgv208.
//
// Run `go mod tidy` here after a change to the product's go.mod.
package cgv208
