package etcdstore

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// A long value is compressed once, by the goroutine of the request that puts it. The link to the
// sequencer, the journal, the pushes, the folds and the caches all carry that block, and only a response
// or an event has the plain value again.

// blocks has the compressed values of a request's puts. etcd's evaluator passes Put nothing but the
// value, whose address therefore identifies the put. A value that does not compress has the block nil.
type blocks map[*byte][]byte

func (b *blocks) add(value, block []byte) {
	if *b == nil {
		*b = make(blocks)
	}
	(*b)[&value[0]] = block
}

// of returns the block for a value, or nil. It compresses a value that the request does not have, as
// for a put that keeps the present value.
func (b blocks) of(value []byte) []byte {
	if len(value) == 0 {
		return nil
	}
	if block, found := b[&value[0]]; found {
		return block
	}
	return etcdrow.Compress(value)
}

// compresses reports whether the keyspace is known to have the version for compressed values.
func (s *Store) compresses() bool {
	st := s.current.Load()
	return st != nil && st.version >= etcdrow.CompressedVersion
}

// nextVersion returns the version of the entry that follows a state.
func (s *Store) nextVersion(st *state) byte {
	if s.mayCompress != nil && s.mayCompress() {
		return etcdrow.CompressedVersion
	}
	return st.nextVersion()
}

// nextVersion never falls, because earlier entries and rows may have compressed values.
func (st *state) nextVersion() byte { return max(st.version, etcdrow.OmittedValuesVersion) }

type blocksKey struct{}

// blocksFor compresses the values of a write, unless a gateway has done that before it has forwarded them.
func (s *Store) blocksFor(ctx context.Context, req proto.Message) (all blocks) {
	if forwarded, is := ctx.Value(blocksKey{}).(blocks); is || !s.compresses() {
		return forwarded
	}
	for _, put := range putsOf(req) {
		if len(put.Value) >= etcdrow.LongValue {
			all.add(put.Value, etcdrow.Compress(put.Value))
		}
	}
	return all
}

// withBlocksAsValues returns a copy of a request for the link, and the indexes of the puts in which a
// block replaces the value.
func (s *Store) withBlocksAsValues(req proto.Message) (_ proto.Message, compressed []uint32) {
	isLong := func(put *pb.PutRequest) bool { return len(put.Value) >= etcdrow.LongValue }
	if !s.compresses() || !slices.ContainsFunc(putsOf(req), isLong) {
		return req, nil
	}
	switch r := req.(type) {
	case *pb.PutRequest:
		req = copyPut(r)
	case *pb.TxnRequest:
		req = &pb.TxnRequest{Compare: r.Compare, Success: copyPuts(r.Success), Failure: copyPuts(r.Failure)}
	}
	for i, put := range putsOf(req) {
		if block := etcdrow.Compress(put.Value); block != nil {
			put.Value, compressed = block, append(compressed, uint32(i))
		}
	}
	return req, compressed
}

// withForwardedBlocks returns the context for a result of withBlocksAsValues.
func withForwardedBlocks(ctx context.Context, req proto.Message, compressed []uint32) (context.Context, error) {
	if len(compressed) == 0 {
		return ctx, nil
	}
	var all blocks
	for i, put := range putsOf(req) {
		switch {
		case len(put.Value) == 0:
		case len(compressed) > 0 && compressed[0] == uint32(i):
			all.add(put.Value, put.Value)
			compressed = compressed[1:]
		default:
			all.add(put.Value, nil)
		}
	}
	if len(compressed) > 0 {
		return nil, errUnknownCall
	}
	return context.WithValue(ctx, blocksKey{}, all), nil
}

// putsOf returns the puts in all branches of a request.
func putsOf(req proto.Message) (puts []*pb.PutRequest) {
	switch r := req.(type) {
	case *pb.PutRequest:
		return []*pb.PutRequest{r}
	case *pb.TxnRequest:
		for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
			for _, op := range branch {
				if put := op.GetRequestPut(); put != nil {
					puts = append(puts, put)
				} else if nested := op.GetRequestTxn(); nested != nil {
					puts = append(puts, putsOf(nested)...)
				}
			}
		}
	}
	return puts
}

// copyPuts returns operations that share all but their puts with the original ones.
func copyPuts(ops []*pb.RequestOp) []*pb.RequestOp {
	ops = slices.Clone(ops)
	for i, op := range ops {
		if put := op.GetRequestPut(); put != nil {
			ops[i] = &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: copyPut(put)}}
		} else if r := op.GetRequestTxn(); r != nil {
			nested := &pb.TxnRequest{Compare: r.Compare, Success: copyPuts(r.Success), Failure: copyPuts(r.Failure)}
			ops[i] = &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: nested}}
		}
	}
	return ops
}

func copyPut(r *pb.PutRequest) *pb.PutRequest {
	return &pb.PutRequest{
		Key: r.Key, Value: r.Value, Lease: r.Lease, PrevKv: r.PrevKv, IgnoreValue: r.IgnoreValue, IgnoreLease: r.IgnoreLease,
	}
}
