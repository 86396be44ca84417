// Package replicas chooses the replicas that a read is sent to. It knows the zones of the stores, and
// which stores have failed a read recently. It never changes the cache of regions.
package replicas
