package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/rogpeppe/go-internal/testscript"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/mvcc"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// deadClient sends single steps of the commit protocol, and so leaves locks as a client does that
// has died. It is the endpoint of a scheduler.
type deadClient string

// step calls send with the leader of key's region and a new timestamp, until no region error
// comes back.
func (d deadClient) step(key []byte, send func(ctx context.Context, store tikvpb.TikvClient, region *kvrpcpb.Context, now uint64) (again bool, err error)) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	s, err := scheduler.New(ctx, []string{string(d)}, scheduler.Options{})
	if err != nil {
		return err
	}
	defer s.Close()
	attempt := func() (again bool, err error) {
		r, err := s.GetRegion(ctx, mvcc.EncodeKey(key))
		if err != nil || r == nil || r.Leader == nil {
			return true, err
		}
		store, err := s.GetStore(ctx, r.Leader.StoreId)
		if err != nil {
			return false, err
		}
		now, err := client.Scheduler(s).(driver.Timestamps).Timestamp(ctx)
		if err != nil {
			return false, err
		}
		conn, err := grpc.NewClient(store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		if err != nil {
			return false, err
		}
		defer conn.Close()
		return send(ctx, tikvpb.NewTikvClient(conn), &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}, now)
	}
	for {
		if again, err := attempt(); err != nil || !again {
			return err
		}
		if err := env.Real().Sleep(ctx, 2*time.Millisecond); err != nil {
			return err
		}
	}
}

// prewrite locks keys of one region, to set them to "left". A start of 0 begins a transaction.
func (d deadClient) prewrite(start uint64, ttl time.Duration, op kvrpcpb.Op, primary string, keys ...string) (uint64, error) {
	err := d.step([]byte(keys[0]), func(ctx context.Context, store tikvpb.TikvClient, region *kvrpcpb.Context, now uint64) (bool, error) {
		if start == 0 {
			start = now
		}
		request := &kvrpcpb.PrewriteRequest{Context: region, PrimaryLock: []byte(primary), StartVersion: start, MinCommitTs: start + 1, LockTtl: uint64(ttl.Milliseconds())}
		for _, key := range keys {
			request.Mutations = append(request.Mutations, &kvrpcpb.Mutation{Op: op, Key: []byte(key), Value: []byte("left")})
		}
		response, err := store.KvPrewrite(ctx, request)
		if errs := response.GetErrors(); len(errs) > 0 {
			err = fmt.Errorf("prewrite: %v", errs[0])
		}
		return response.GetRegionError() != nil, err
	})
	return start, err
}

// finish commits one key of a transaction, or rolls it back.
func (d deadClient) finish(start uint64, key string, commit bool) error {
	return d.step([]byte(key), func(ctx context.Context, store tikvpb.TikvClient, region *kvrpcpb.Context, now uint64) (bool, error) {
		if !commit {
			now = 0
		}
		response, err := store.KvResolveLock(ctx, &kvrpcpb.ResolveLockRequest{Context: region, Keys: [][]byte{[]byte(key)}, StartVersion: start, CommitVersion: now})
		if e := response.GetError(); e != nil {
			err = fmt.Errorf("finish: %v", e)
		}
		return response.GetRegionError() != nil, err
	})
}

// prewrite VARIABLE OP:TTL PRIMARY KEY... leaves locks on the keys. The variable holds the
// transaction's start; if it is not set, a transaction begins.
func prewrite(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 4 {
		ts.Fatalf("usage: prewrite variable op:ttl primary key...")
	}
	start, _ := strconv.ParseUint(ts.Getenv(args[0]), 10, 64)
	op, life, _ := strings.Cut(args[1], ":")
	ttl, err := time.ParseDuration(life)
	ts.Check(err)
	for _, key := range args[3:] {
		start, err = deadClient(ts.Getenv("SCHEDULER")).prewrite(start, ttl, kvrpcpb.Op(kvrpcpb.Op_value[op]), args[2], key)
		ts.Check(err)
	}
	ts.Setenv(args[0], strconv.FormatUint(start, 10))
}

// finish commit|rollback START KEY ends one lock.
func finish(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: finish commit|rollback start key")
	}
	start, err := strconv.ParseUint(args[1], 10, 64)
	ts.Check(err)
	ts.Check(deadClient(ts.Getenv("SCHEDULER")).finish(start, args[2], args[0] == "commit"))
}
