package gcservice

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

func keyspaceOf(scope *gcpb.Scope) uint32 {
	if scope == nil {
		return gcpb.NullKeyspace
	}
	return scope.KeyspaceID
}

// keyspaces returns the ids of the null keyspace and of the V2 keyspaces that are served.
func (s *Service) keyspaces() []uint32 {
	ids := []uint32{gcpb.NullKeyspace}
	if x := s.Index(); x != nil {
		for i := range x.Keyspaces {
			if k := &x.Keyspaces[i]; k.V2() && k.State == keyspace.Enabled {
				ids = append(ids, k.ID)
			}
		}
	}
	return ids
}

// holdPrefix begins the names of a keyspace's holds. Two copies of one program choose the same
// names, and must not replace each other's holds.
func holdPrefix(id uint32) string {
	if id == gcpb.NullKeyspace {
		return ""
	}
	return fmt.Sprintf("keyspace-%d:", id)
}

// holdName returns the name under which a keyspace's hold is stored.
func holdName(id uint32, name string) string {
	if name == "" || name == safepoint.Worker { // these name no hold
		return name
	}
	return holdPrefix(id) + name
}

// backupHoldPrefix begins the names of the holds of backups and chains, in every release.
const backupHoldPrefix = "backup-"

// keyspacePointFor returns the latest safe point among the keyspaces that a hold is known to be
// for, or 0. A backup counts for all of them: after a rejection its job starts again at the present,
// and otherwise it would keep retrying reads that the stores reject.
//
// Other holds may be meant for a neighbour, whose history must not depend on these keyspaces.
func (r request) keyspacePointFor(name string) (latest uint64) {
	for _, k := range r.state.Keyspaces {
		if strings.HasPrefix(name, backupHoldPrefix) || strings.HasPrefix(name, holdPrefix(k.ID)) {
			latest = max(latest, k.At)
		}
	}
	return latest
}

// GetGCSafePointV2 is GetGCSafePoint for a keyspace.
func (s *Service) GetGCSafePointV2(ctx context.Context, req *pdpb.GetGCSafePointV2Request) (*pdpb.GetGCSafePointV2Response, error) {
	resp, err := s.GetGCSafePoint(ctx, &pdpb.GetGCSafePointRequest{Header: req.Header})
	return &pdpb.GetGCSafePointV2Response{Header: resp.GetHeader(), SafePoint: resp.GetSafePoint()}, err
}

// UpdateGCSafePointV2 is UpdateGCSafePoint for a keyspace.
func (s *Service) UpdateGCSafePointV2(ctx context.Context, req *pdpb.UpdateGCSafePointV2Request) (*pdpb.UpdateGCSafePointV2Response, error) {
	resp, err := s.UpdateGCSafePoint(ctx, &pdpb.UpdateGCSafePointRequest{Header: req.Header, SafePoint: req.SafePoint})
	return &pdpb.UpdateGCSafePointV2Response{Header: resp.Header, NewSafePoint: resp.NewSafePoint}, err
}

// UpdateServiceSafePointV2 is UpdateServiceGCSafePoint for a keyspace.
func (s *Service) UpdateServiceSafePointV2(ctx context.Context, req *pdpb.UpdateServiceSafePointV2Request) (*pdpb.UpdateServiceSafePointV2Response, error) {
	resp, err := s.UpdateServiceGCSafePoint(ctx, &pdpb.UpdateServiceGCSafePointRequest{
		Header: req.Header, ServiceId: []byte(holdName(req.KeyspaceId, string(req.ServiceId))), SafePoint: req.SafePoint, TTL: req.Ttl,
	})
	return &pdpb.UpdateServiceSafePointV2Response{
		Header: resp.Header, ServiceId: bytes.TrimPrefix(resp.ServiceId, []byte(holdPrefix(req.KeyspaceId))), Ttl: resp.TTL, MinSafePoint: resp.MinSafePoint,
	}, err
}
