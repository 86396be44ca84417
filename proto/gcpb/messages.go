package gcpb

import (
	"math"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// The full names of the methods.
const (
	GetGCState              = "/pdpb.PD/GetGCState"
	GetAllKeyspacesGCStates = "/pdpb.PD/GetAllKeyspacesGCStates"
	AdvanceTxnSafePoint     = "/pdpb.PD/AdvanceTxnSafePoint"
	AdvanceGCSafePoint      = "/pdpb.PD/AdvanceGCSafePoint"
	SetGCBarrier            = "/pdpb.PD/SetGCBarrier"
	DeleteGCBarrier         = "/pdpb.PD/DeleteGCBarrier"
	SetGlobalGCBarrier      = "/pdpb.PD/SetGlobalGCBarrier"
	DeleteGlobalGCBarrier   = "/pdpb.PD/DeleteGlobalGCBarrier"
)

// NullKeyspace is the keyspace of clients that use none.
const NullKeyspace = math.MaxUint32

// message marks a struct as a protobuf message. Decode only into a new one: Reset does nothing.
type message struct{}

func (message) ProtoMessage()  {}
func (message) Reset()         {}
func (message) String() string { return "gcpb message" }

// Scope names a keyspace. An absent Scope means the null keyspace.
type Scope struct {
	message
	KeyspaceID uint32 `protobuf:"varint,1,opt,name=keyspace_id,proto3"`
}

// Barrier describes a barrier or a global barrier.
type Barrier struct {
	message
	ID         string `protobuf:"bytes,1,opt,name=id,proto3"`
	Timestamp  uint64 `protobuf:"varint,2,opt,name=timestamp,proto3"`
	TTLSeconds int64  `protobuf:"varint,3,opt,name=ttl_seconds,proto3"`
}

// State describes the collection of one keyspace.
type State struct {
	message
	Scope        *Scope     `protobuf:"bytes,1,opt,name=scope,proto3"`
	TxnSafePoint uint64     `protobuf:"varint,3,opt,name=txn_safe_point,proto3"`
	GCSafePoint  uint64     `protobuf:"varint,4,opt,name=gc_safe_point,proto3"`
	Barriers     []*Barrier `protobuf:"bytes,5,rep,name=barriers,proto3"`
}

// AdvanceRequest is the request of AdvanceTxnSafePoint and AdvanceGCSafePoint.
type AdvanceRequest struct {
	message
	Header *pdpb.RequestHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Scope  *Scope              `protobuf:"bytes,2,opt,name=scope,proto3"`
	Target uint64              `protobuf:"varint,3,opt,name=target,proto3"`
}

// AdvanceResponse is the response to an AdvanceRequest. Only AdvanceTxnSafePoint has a Blocker.
type AdvanceResponse struct {
	message
	Header  *pdpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Old     uint64               `protobuf:"varint,2,opt,name=old,proto3"`
	New     uint64               `protobuf:"varint,3,opt,name=new,proto3"`
	Blocker string               `protobuf:"bytes,4,opt,name=blocker,proto3"`
}

// BarrierRequest is the request of SetGCBarrier and, up to ID, of DeleteGCBarrier.
type BarrierRequest struct {
	message
	Header     *pdpb.RequestHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Scope      *Scope              `protobuf:"bytes,2,opt,name=scope,proto3"`
	ID         string              `protobuf:"bytes,3,opt,name=id,proto3"`
	Timestamp  uint64              `protobuf:"varint,4,opt,name=timestamp,proto3"`
	TTLSeconds int64               `protobuf:"varint,5,opt,name=ttl_seconds,proto3"`
}

// GlobalBarrierRequest is the request of SetGlobalGCBarrier and, up to ID, of DeleteGlobalGCBarrier.
type GlobalBarrierRequest struct {
	message
	Header     *pdpb.RequestHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	ID         string              `protobuf:"bytes,2,opt,name=id,proto3"`
	Timestamp  uint64              `protobuf:"varint,3,opt,name=timestamp,proto3"`
	TTLSeconds int64               `protobuf:"varint,4,opt,name=ttl_seconds,proto3"`
}

// BarrierResponse holds the barrier that was set or deleted.
type BarrierResponse struct {
	message
	Header  *pdpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Barrier *Barrier             `protobuf:"bytes,2,opt,name=barrier,proto3"`
}

// StateRequest is the request of GetGCState.
type StateRequest struct {
	message
	Header          *pdpb.RequestHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	Scope           *Scope              `protobuf:"bytes,2,opt,name=scope,proto3"`
	ExcludeBarriers bool                `protobuf:"varint,3,opt,name=exclude_barriers,proto3"`
}

// StateResponse is the response of GetGCState.
type StateResponse struct {
	message
	Header *pdpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	State  *State               `protobuf:"bytes,2,opt,name=state,proto3"`
}

// AllStatesRequest is the request of GetAllKeyspacesGCStates.
type AllStatesRequest struct {
	message
	Header                *pdpb.RequestHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	ExcludeBarriers       bool                `protobuf:"varint,2,opt,name=exclude_barriers,proto3"`
	ExcludeGlobalBarriers bool                `protobuf:"varint,3,opt,name=exclude_global_barriers,proto3"`
}

// AllStatesResponse is the response of GetAllKeyspacesGCStates.
type AllStatesResponse struct {
	message
	Header         *pdpb.ResponseHeader `protobuf:"bytes,1,opt,name=header,proto3"`
	States         []*State             `protobuf:"bytes,2,rep,name=states,proto3"`
	GlobalBarriers []*Barrier           `protobuf:"bytes,3,rep,name=global_barriers,proto3"`
}
