// Package readiness decides when a store that has started is ready, by the state of its replicas.
//
// A store waits a limited time for leaders and for replicas that lag. Once it is ready, it stays so.
package readiness
