// Package readiness decides when a store that has started is ready, by the state of its replicas.
package readiness
