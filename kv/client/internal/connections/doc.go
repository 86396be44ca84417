// Package connections keeps the client's connections to stores. It replaces them when a store's
// address changes, and gives up the calls to a store that is frozen.
package connections
