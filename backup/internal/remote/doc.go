// Package remote has the calls that backup and restore make to a cluster, besides those of package bulk.
//
// They read and change the catalog, the rights, the settings and the holds, and list the regions. Each
// outlasts a change of the leading scheduler, and fails after a minute without an answer. The package
// knows nothing of files.
package remote
