package core

import (
	"slices"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

var errEtcdKeyspace = errcode.New(errcode.FailedPrecondition,
	"this keyspace holds the data of etcd's API, which other writes would damage: "+
		"use an etcd client with the address in the gateway's etcd.listen")

// writes reports whether a request may change keys.
func writes(req scope) bool {
	changes := func(op *gatewaypb.Operation) bool { return op.GetOp() != gatewaypb.Operation_GET }

	switch r := req.(type) {
	case *gatewaypb.GetRequest, *gatewaypb.ScanRequest, *gatewaypb.WatchRequest:
		return false
	case *gatewaypb.BatchRequest:
		return slices.ContainsFunc(r.Operations, changes)
	case *gatewaypb.TxnRequest:
		return slices.ContainsFunc(r.Success, changes) || slices.ContainsFunc(r.Failure, changes)
	}
	return true
}
