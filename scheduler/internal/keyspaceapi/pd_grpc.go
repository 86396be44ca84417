package keyspaceapi

import (
	"context"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Server serves keyspacepb, except for WatchKeyspaces.
type Server struct {
	keyspacepb.UnimplementedKeyspaceServer
	Leading func(*pdpb.RequestHeader) (Service, error) // checks the header, and fails unless the member leads
	Outcome func(error) (*pdpb.ResponseHeader, error)  // returns the header of a response, or a gRPC status
}

// LoadKeyspace returns the keyspace that has a name.
func (g *Server) LoadKeyspace(_ context.Context, req *keyspacepb.LoadKeyspaceRequest) (*keyspacepb.LoadKeyspaceResponse, error) {
	header, meta, err := g.one(req.Header, func(s Service) (*keyspace.Keyspace, error) { return s.load(req.Name) })
	return &keyspacepb.LoadKeyspaceResponse{Header: header, Keyspace: meta}, err
}

// UpdateKeyspaceState changes the state of the keyspace that has an id.
func (g *Server) UpdateKeyspaceState(ctx context.Context, req *keyspacepb.UpdateKeyspaceStateRequest) (*keyspacepb.UpdateKeyspaceStateResponse, error) {
	header, meta, err := g.one(req.Header, func(s Service) (*keyspace.Keyspace, error) {
		if _, err := s.loadID(req.Id); err != nil {
			return nil, err
		}
		return s.setPDState(ctx, req.Id, req.State.String())
	})
	return &keyspacepb.UpdateKeyspaceStateResponse{Header: header, Keyspace: meta}, err
}

// GetAllKeyspaces returns keyspaces in the order of their ids.
func (g *Server) GetAllKeyspaces(_ context.Context, req *keyspacepb.GetAllKeyspacesRequest) (*keyspacepb.GetAllKeyspacesResponse, error) {
	s, err := g.Leading(req.Header)
	if err != nil {
		return nil, err
	}
	resp := new(keyspacepb.GetAllKeyspacesResponse)
	v, err := s.view()
	if err == nil {
		found, _ := v.from(req.StartId, req.Limit)
		for _, k := range found {
			resp.Keyspaces = append(resp.Keyspaces, metaOf(k))
		}
	}
	resp.Header, err = g.header(err)
	return resp, err
}

// one returns the parts of a response that has one keyspace.
func (g *Server) one(h *pdpb.RequestHeader, do func(Service) (*keyspace.Keyspace, error)) (header *pdpb.ResponseHeader, meta *keyspacepb.KeyspaceMeta, err error) {
	s, err := g.Leading(h)
	if err != nil {
		return nil, nil, err
	}
	k, err := do(s)
	if err == nil {
		meta = metaOf(k)
	}
	header, err = g.header(err)
	return header, meta, err
}

// headerErrors holds the codes of the errors that go into a header. Others fail the call, which
// clients repeat.
var headerErrors = map[string]pdpb.ErrorType{
	errcode.NotFound:           pdpb.ErrorType_ENTRY_NOT_FOUND,
	errcode.InvalidRequest:     pdpb.ErrorType_INVALID_VALUE,
	errcode.FailedPrecondition: pdpb.ErrorType_UNKNOWN,
}

func (g *Server) header(failure error) (*pdpb.ResponseHeader, error) {
	entry, _ := errcode.Of(failure)
	errorType, final := headerErrors[entry.Code]
	if !final {
		return g.Outcome(failure)
	}
	header, err := g.Outcome(nil)
	header.Error = &pdpb.Error{Type: errorType, Message: failure.Error()}
	return header, err
}

func metaOf(k *keyspace.Keyspace) *keyspacepb.KeyspaceMeta {
	return &keyspacepb.KeyspaceMeta{
		Id: k.ID, Name: k.Name, State: keyspacepb.KeyspaceState(keyspacepb.KeyspaceState_value[string(k.State)]),
		CreatedAt: k.CreatedAt, StateChangedAt: k.StateChangedAt, Config: k.Config,
	}
}
