// Package remote has the calls that backup and restore make to a cluster, besides those of package bulk.
package remote
