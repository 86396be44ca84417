// Package storecall lets the scheduler's leader call the stores.
//
// A Pool keeps one gRPC connection to each store during a term. All and Some call a function for
// several stores in parallel, and return a result or an error for each within a deadline.
package storecall
