package core

import "github.com/flotillakv/flotilla/internal/errcode"

// EtcdPortHint is for etcd's clients that have reached the gateway's own port.
const EtcdPortHint = "etcd's API is on another port of the gateway, usually 8380 with --etcd"

var errEtcdKeyspace = errcode.New(errcode.FailedPrecondition,
	"this keyspace is for etcd's API, and this API cannot read or write its keys: "+
		"use an etcd client with an endpoint from flotilla app list, or from the gateway's etcd.listen")
