package roles

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/tests/rig"
)

// admitted lists the users that each right of testdata/rights.txt admits.
var admitted = map[string][]string{
	"none":          {"neighbour", "reader", "writer", "holder", "gateway", "backup"},
	"unimplemented": {"neighbour", "reader", "writer", "holder", "gateway", "backup"},
	"read-all":      {"reader", "backup"},
	"write":         {"writer"},
	"hold":          {"holder", "backup"},
	"gateway":       {"gateway"},
	"privileged":    {},
}

// claim is the header with which a member names a caller. Every user sends it, to no effect.
var claim = [2]string{"flotilla-user", "user=admin&serial=1&privileged=true"}

func readRights(t *testing.T) map[string]string {
	text, err := os.ReadFile("testdata/rights.txt")
	require.NoError(t, err)
	rights := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			require.Contains(t, admitted, words[0])
			rights[strings.Join(words[1:], " ")] = words[0]
		}
	}
	return rights
}

// requestFor returns a request that concerns the keyspace with the secret.
func (c *shared) requestFor(user, method string) any {
	h, bounds := c.header(), [][]byte{mvcc.EncodeKey([]byte(prefix + "z"))}
	switch path.Base(method) {
	case "SetGCBarrier", "DeleteGCBarrier":
		return &gcpb.BarrierRequest{Header: h, ID: user, Timestamp: c.now, TTLSeconds: 600}
	case "SetGlobalGCBarrier", "DeleteGlobalGCBarrier":
		return &gcpb.GlobalBarrierRequest{Header: h, ID: user, Timestamp: c.now, TTLSeconds: 600}
	case "UpdateServiceGCSafePoint":
		return &pdpb.UpdateServiceGCSafePointRequest{Header: h, ServiceId: []byte("service-" + user), SafePoint: c.now, TTL: 600}
	case "UpdateServiceSafePointV2":
		return &pdpb.UpdateServiceSafePointV2Request{Header: h, ServiceId: []byte("service-" + user), SafePoint: c.now, Ttl: 600}
	case "SplitRegions":
		return &pdpb.SplitRegionsRequest{Header: h, SplitKeys: bounds}
	case "SplitAndScatterRegions":
		return &pdpb.SplitAndScatterRegionsRequest{Header: h, SplitKeys: [][]byte{mvcc.EncodeKey([]byte(prefix))}}
	case "ScatterRegion":
		return &pdpb.ScatterRegionRequest{Header: h, RegionsId: []uint64{c.region}}
	case "GetRegion":
		return &pdpb.GetRegionRequest{Header: h, RegionKey: mvcc.EncodeKey([]byte(prefix + "u"))}
	case "GetCatalog":
		req := &pdpb.GetClusterConfigRequest{Header: h}
		extpb.GetClusterConfigRequest(req).AddLevel(feature.Newest)
		return req
	case "ReportBackup":
		return &pdpb.GetClusterConfigRequest{Header: h, XXX_unrecognized: extpb.BackupReport{ID: "b"}.Fields()}
	}
	switch {
	case method == etcdserverpb.KV_Range_FullMethodName:
		return &etcdserverpb.RangeRequest{Key: []byte("/tidb/"), RangeEnd: []byte("/tidb0")}
	case method == etcdserverpb.KV_Put_FullMethodName:
		return &etcdserverpb.PutRequest{Key: []byte("/tidb/store/gcworker/saved_safe_point"), Value: []byte("1")}
	case strings.Contains(method, "GlobalConfig"): // these have no header
	case strings.HasPrefix(method, "/pdpb."), strings.HasPrefix(method, "/keyspacepb."), strings.HasPrefix(method, "/flotilla.Scheduler/"):
		return &pdpb.GetMembersRequest{Header: h}
	}
	return new(emptypb.Empty)
}

// exchange returns the first message or the error of a method of any kind.
func exchange(ctx context.Context, conn *grpc.ClientConn, method string, req any) (codes.Code, string) {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, claim[:]...), wait.Deadline)
	defer cancel()
	answer := new(emptypb.Empty)
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err == nil {
		_ = stream.SendMsg(req) // RecvMsg has the status
		_ = stream.CloseSend()
		err = stream.RecvMsg(answer)
	}
	return status.Code(err), status.Convert(err).Message() + string(answer.ProtoReflect().GetUnknown())
}

// fetch requests a route for the region with the secret.
func (c *shared) fetch(t *testing.T, web *http.Client, addr, route string) (code int, body string) {
	method, target, _ := strings.Cut(wildcard.ReplaceAllString(route, strconv.FormatUint(c.region, 10)), " ")
	req, err := http.NewRequestWithContext(c.context(), method, "https://"+addr+target, nil)
	require.NoError(t, err)
	req.Header.Set(claim[0], claim[1])
	req.Header.Set("Connection", claim[0]) // a proxy removes the headers that this one lists
	resp, err := web.Do(req)
	require.NoError(t, err, route)
	defer resp.Body.Close()
	if resp.Header.Get("Content-Type") == "text/event-stream" { // it has no end
		return resp.StatusCode, ""
	}
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err, route)
	return resp.StatusCode, string(text)
}

func showsSecret(text string) bool {
	key := []byte(prefix + secret)
	return strings.Contains(text, secret) || strings.Contains(strings.ToLower(text), hex.EncodeToString([]byte(secret))) ||
		strings.Contains(text, base64.StdEncoding.EncodeToString(key[:6]))
}

func (c *shared) everyUserTriesEverything(t *testing.T) {
	rights, methods := readRights(t), c.Schedulers[0].Methods()
	storeRoutes, memberRoutes := securitytest.Routes(t, "../../internal/probe", "../../kv/server"), securitytest.Routes(t, "../../internal/probe", "../../scheduler/api")
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(methods, storeRoutes, memberRoutes))))
	for _, name := range all {
		assert.NotEmpty(t, rights[name], "testdata/rights.txt has no row for %s", name)
	}
	require.Equal(t, all, slices.Sorted(maps.Keys(rights)))

	c.keepSecretsInUse(t)
	leader, follower := c.leaderAndFollower()
	addrs := map[string][]string{c.Addr(rig.SchedulerStatusPort, leader): memberRoutes, c.Addr(rig.SchedulerPort, follower): memberRoutes}
	for i := range size {
		addrs[c.Addr(rig.StoreStatusPort, i)] = storeRoutes
	}
	for _, user := range []string{"neighbour", "reader", "writer", "holder", "gateway", "backup", "revoked"} {
		reads := user == "reader" || user == "writer"
		check := func(name, addr string, refused bool, answer string) {
			assert.Equal(t, !slices.Contains(admitted[rights[name]], user), refused, "%s sends %s to %s: %.200q", user, name, addr, answer)
			assert.Equal(t, reads && name == "GET /pd/api/v1/flotilla/gc", showsSecret(answer), "%s sends %s to %s, and looks for the secret", user, name, addr)
			if user == "neighbour" || user == "holder" {
				assert.NotContains(t, answer, secretBound, "%s sends %s to %s", user, name, addr)
				assert.NotContains(t, answer, fmt.Sprintf("%X", secretBound), "%s sends %s to %s", user, name, addr)
			}
		}
		ctx := metadata.AppendToOutgoingContext(t.Context(), "pd-forwarded-host", c.Addr(rig.SchedulerPort, leader))
		for _, addr := range []string{c.Addr(rig.SchedulerPort, leader), c.Addr(rig.SchedulerPort, follower)} {
			conn := c.As(user).Dial(addr)
			for _, method := range methods {
				code, answer := exchange(ctx, conn, method, c.requestFor(user, method))
				check(method, addr, code == codes.PermissionDenied, answer)
				if user != "revoked" {
					assert.Equal(t, rights[method] == "unimplemented", code == codes.Unimplemented, "%s: %.200q", method, answer)
				}
			}
		}
		web := c.As(user).HTTP()
		for addr, routes := range addrs {
			for _, route := range routes {
				code, body := c.fetch(t, web, addr, route)
				check(route, addr, code == http.StatusForbidden, body)
			}
		}
	}
}

func (c *shared) otherPortsRefuseARevokedCertificate(t *testing.T) {
	conn := c.As("revoked").Dial(c.Addr(rig.StorePort, 0))
	for _, method := range c.Stores[0].Methods() {
		_, answer := exchange(t.Context(), conn, method, new(emptypb.Empty))
		assert.Contains(t, answer, "is revoked", method)
	}
	web := c.As("revoked").HTTP()
	for _, route := range etcdRoutes {
		_, body := c.fetch(t, web, c.Addr(rig.PeerPort, 0), route)
		assert.Contains(t, body, "is revoked", route)
	}
}
