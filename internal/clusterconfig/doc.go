// Package clusterconfig defines the keys of servers' files that can be stored in the cluster, apart
// from those of placement, which package scheduler/settings has. A stored value overrides all files.
//
// It also has the form in which a server reports its own configuration, so that the leading
// scheduler can compare the files. ADR 0068 gives the reasons.
package clusterconfig
