package server

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/raw"
)

func isV2(c *kvrpcpb.Context) bool { return c.GetApiVersion() == kvrpcpb.APIVersion_V2 }

// rawOf returns the layer that serves the raw commands of a request's API version.
func (s *Server) rawOf(c *kvrpcpb.Context) *raw.KV {
	if isV2(c) {
		return s.o.RawV2
	}
	return s.raw
}

// describe is gate.Describe for a single.
func (c *incoming) describe() gate.Request {
	if c.kind == singleTxnGet {
		return gate.NewRequest(c.context, gate.Read, keyspace.Txn)
	}
	return gate.NewRequest(c.context, [...]gate.Op{singleGet: gate.Read, singlePut: gate.Put, singleDelete: gate.Change}[c.kind], keyspace.Raw)
}

// apart returns a single as a command of its own. That may wait, so it does not keep the frame's memory.
func (c *incoming) apart() *fromClient {
	key, cf := bytes.Clone(c.single.entry.Key), c.single.cf
	switch c.kind {
	case singleGet:
		get := &kvrpcpb.RawGetRequest{Context: c.context, Cf: cf, Key: key}
		return &fromClient{Cmd: &tikvpb.BatchCommandsRequest_Request_RawGet{RawGet: get}}
	case singleTxnGet:
		get := &kvrpcpb.GetRequest{Context: c.context, Key: key, Version: c.single.at, NeedCommitTs: c.commits}
		return &fromClient{Cmd: &tikvpb.BatchCommandsRequest_Request_Get{Get: get}}
	case singlePut:
		put := &kvrpcpb.RawPutRequest{Context: c.context, Cf: cf, Key: key, Value: bytes.Clone(c.single.entry.Value), Ttl: c.single.entry.TTL}
		return &fromClient{Cmd: &tikvpb.BatchCommandsRequest_Request_RawPut{RawPut: put}}
	}
	remove := &kvrpcpb.RawDeleteRequest{Context: c.context, Cf: cf, Key: key}
	return &fromClient{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDelete{RawDelete: remove}}
}

// nothing returns the response of an empty region.
func (c *command[Q, A]) nothing() A {
	answer := c.refuse(refusal{})
	if get, is := any(answer).(*kvrpcpb.GetResponse); is {
		get.NotFound = true
	}
	return answer
}
