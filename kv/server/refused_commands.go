package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/coprocessor"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/security/guard"
)

// The commands here are not offered. A unary call gets the status Unimplemented. A stream
// has no status for one command, so it answers with an error in the command's own form.

var _ = register(&command[*kvrpcpb.GCRequest, *kvrpcpb.GCResponse]{
	method: "KvGC", access: guard.Client,
	unwrap: (*fromClient).GetGC,
	refuse: func(r refusal) *kvrpcpb.GCResponse {
		return &kvrpcpb.GCResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.GCResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_GC{GC: a}}
	},
})

var kvFlush = register(&command[*kvrpcpb.FlushRequest, *kvrpcpb.FlushResponse]{
	method: "KvFlush", access: guard.Client, belongsTo: "pipelined transactions",
	unwrap: (*fromClient).GetFlush,
	refuse: func(r refusal) *kvrpcpb.FlushResponse {
		return &kvrpcpb.FlushResponse{RegionError: r.region, Errors: r.keys}
	},
	wrap: func(a *kvrpcpb.FlushResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Flush{Flush: a}}
	},
})

func (*Server) KvFlush(context.Context, *kvrpcpb.FlushRequest) (*kvrpcpb.FlushResponse, error) {
	return nil, status.Error(codes.Unimplemented, kvFlush.notOffered().Error())
}

var kvBufferBatchGet = register(&command[*kvrpcpb.BufferBatchGetRequest, *kvrpcpb.BufferBatchGetResponse]{
	method: "KvBufferBatchGet", access: guard.Client, belongsTo: "pipelined transactions",
	unwrap: (*fromClient).GetBufferBatchGet,
	refuse: func(r refusal) *kvrpcpb.BufferBatchGetResponse {
		return &kvrpcpb.BufferBatchGetResponse{RegionError: r.region, Error: r.key()}
	},
	wrap: func(a *kvrpcpb.BufferBatchGetResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_BufferBatchGet{BufferBatchGet: a}}
	},
})

func (*Server) KvBufferBatchGet(context.Context, *kvrpcpb.BufferBatchGetRequest) (*kvrpcpb.BufferBatchGetResponse, error) {
	return nil, status.Error(codes.Unimplemented, kvBufferBatchGet.notOffered().Error())
}

var _ = register(&command[importRequest, *kvrpcpb.ImportResponse]{
	method: "KvImport", access: guard.Admin,
	unwrap: func(r *fromClient) importRequest { return importRequest{r.GetImport()} },
	refuse: func(r refusal) *kvrpcpb.ImportResponse {
		return &kvrpcpb.ImportResponse{RegionError: r.region, Error: r.text}
	},
	wrap: func(a *kvrpcpb.ImportResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Import{Import: a}}
	},
})

var _ = register(&command[*kvrpcpb.PrepareFlashbackToVersionRequest, *kvrpcpb.PrepareFlashbackToVersionResponse]{
	method: "KvPrepareFlashbackToVersion", access: guard.Admin,
	unwrap: (*fromClient).GetPrepareFlashbackToVersion,
	refuse: func(r refusal) *kvrpcpb.PrepareFlashbackToVersionResponse {
		return &kvrpcpb.PrepareFlashbackToVersionResponse{RegionError: r.region, Error: r.text}
	},
	wrap: func(a *kvrpcpb.PrepareFlashbackToVersionResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_PrepareFlashbackToVersion{PrepareFlashbackToVersion: a}}
	},
})

var _ = register(&command[*kvrpcpb.FlashbackToVersionRequest, *kvrpcpb.FlashbackToVersionResponse]{
	method: "KvFlashbackToVersion", access: guard.Admin,
	unwrap: (*fromClient).GetFlashbackToVersion,
	refuse: func(r refusal) *kvrpcpb.FlashbackToVersionResponse {
		return &kvrpcpb.FlashbackToVersionResponse{RegionError: r.region, Error: r.text}
	},
	wrap: func(a *kvrpcpb.FlashbackToVersionResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_FlashbackToVersion{FlashbackToVersion: a}}
	},
})

var _ = register(&command[*kvrpcpb.RawCoprocessorRequest, *kvrpcpb.RawCoprocessorResponse]{
	method: "RawCoprocessor", access: guard.Client,
	unwrap: (*fromClient).GetRawCoprocessor,
	refuse: func(r refusal) *kvrpcpb.RawCoprocessorResponse {
		return &kvrpcpb.RawCoprocessorResponse{RegionError: r.region, Error: r.text}
	},
	wrap: func(a *kvrpcpb.RawCoprocessorResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_RawCoprocessor{RawCoprocessor: a}}
	},
})

var _ = register(&command[*coprocessor.Request, *coprocessor.Response]{
	method: "Coprocessor", access: guard.Client,
	unwrap: (*fromClient).GetCoprocessor,
	refuse: func(r refusal) *coprocessor.Response {
		return &coprocessor.Response{RegionError: r.region, OtherError: r.text}
	},
	wrap: func(a *coprocessor.Response) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_Coprocessor{Coprocessor: a}}
	},
})

var _ = register(&command[*kvrpcpb.BroadcastTxnStatusRequest, *kvrpcpb.BroadcastTxnStatusResponse]{
	method: "BroadcastTxnStatus", access: guard.Client,
	unwrap: (*fromClient).GetBroadcastTxnStatus,
	// It has no form for an error.
	refuse: func(refusal) *kvrpcpb.BroadcastTxnStatusResponse {
		return &kvrpcpb.BroadcastTxnStatusResponse{}
	},
	wrap: func(a *kvrpcpb.BroadcastTxnStatusResponse) *toClient {
		return &toClient{Cmd: &tikvpb.BatchCommandsResponse_Response_BroadcastTxnStatus{BroadcastTxnStatus: a}}
	},
})

// importRequest is the only request without a context.
type importRequest struct{ *kvrpcpb.ImportRequest }

func (importRequest) GetContext() *kvrpcpb.Context { return nil }
