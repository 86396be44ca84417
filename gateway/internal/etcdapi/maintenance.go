package etcdapi

import (
	"context"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errAlarmChange = status.Error(codes.Unimplemented, "flotilla: alarms cannot be raised or disarmed: "+
	"NOSPACE ends by itself when the keyspace is below 90 % of its quota; see flotilla keyspace quota")

// maintenance is etcd's Maintenance service.
type maintenance struct {
	pb.UnimplementedMaintenanceServer
	endpoint *endpoint
}

// Status names the gateway itself as the leader while it can serve. Kubernetes decides by the version
// whether it may ask watches for their progress.
func (m maintenance) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	e := m.endpoint
	fault := callOf(ctx).binding.store.Head().Err
	if fault == nil {
		fault = e.checkHealth(ctx) // an idle gateway's revision may be old
	}

	header := e.currentHeader(ctx)
	used, quota := e.size()
	size := max(int64(used), 1) // etcdctl divides by it
	resp := &pb.StatusResponse{
		Header: header, Version: version.Version, StorageVersion: clusterVersion, DowngradeInfo: new(pb.DowngradeInfo),
		DbSize: size, DbSizeInUse: size, DbSizeQuota: int64(min(quota, math.MaxInt64)),
		RaftTerm: raftTerm, RaftIndex: uint64(header.Revision), RaftAppliedIndex: uint64(header.Revision),
	}

	if fault == nil {
		resp.Leader = e.memberID
	} else {
		resp.Errors = []string{rpctypes.ErrNoLeader.Error(), status.Convert(fault).Message()}
	}
	for _, alarm := range m.alarms() {
		resp.Errors = append(resp.Errors, alarm.String())
	}
	return resp, nil
}

func (m maintenance) alarms() []*pb.AlarmMember {
	if m.endpoint.checkSpace() == nil {
		return nil
	}
	return []*pb.AlarmMember{{MemberID: m.endpoint.memberID, Alarm: pb.AlarmType_NOSPACE}}
}

func (m maintenance) Alarm(ctx context.Context, req *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if req.Action != pb.AlarmRequest_GET {
		return nil, errAlarmChange
	}

	resp := &pb.AlarmResponse{Header: m.endpoint.currentHeader(ctx)}
	if req.Alarm == pb.AlarmType_NONE || req.Alarm == pb.AlarmType_NOSPACE {
		resp.Alarms = m.alarms()
	}
	return resp, nil
}

// Defragment does nothing, because stores reclaim space by themselves.
func (m maintenance) Defragment(ctx context.Context, _ *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	return &pb.DefragmentResponse{Header: m.endpoint.currentHeader(ctx)}, nil
}
