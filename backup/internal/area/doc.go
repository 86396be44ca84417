// Package area divides the keys of a cluster by keyspace and by kind.
package area
