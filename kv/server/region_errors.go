package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// refusal is how an error travels: as a region error, or, when no other peer could do
// better, as a text for raw commands and as key errors for transactional ones.
type refusal struct {
	region *errorpb.Error
	text   string
	keys   []*kvrpcpb.KeyError // not empty when there is a text
	cause  keyspace.Cause      // zero unless there is a text
}

// withCause adds the cause of a refusal, if it has one, to a message that has its text.
func withCause[M any](r refusal, m M) M {
	if r.cause != 0 {
		extpb.Rejection(m).AddCause(uint64(r.cause))
	}
	return m
}

// refusalWithCause returns a refusal that has a text, and one key error with that text.
func refusalWithCause(err error, key *kvrpcpb.KeyError, cause keyspace.Cause) refusal {
	r := refusal{text: err.Error(), cause: cause}
	r.keys = []*kvrpcpb.KeyError{withCause(r, key)}
	return r
}

// key returns the refusal of a response that has room for one key error.
func (r refusal) key() *kvrpcpb.KeyError {
	if len(r.keys) == 0 {
		return nil
	}
	return r.keys[0]
}

// pairs repeats the key error as a row, as TiKV does. Some clients look only there, and
// would take the refusal for an empty result.
func (r refusal) pairs() []*kvrpcpb.KvPair {
	if len(r.keys) == 0 {
		return nil
	}
	return []*kvrpcpb.KvPair{{Error: r.key()}}
}

// refuse translates an error for the wire. ctx names the caller, who gets no foreign key.
func (s *Server) refuse(ctx context.Context, err error) refusal { return s.refuseMany(ctx, 1, err) }

// refuseMany is refuse for n requests with the same error.
func (s *Server) refuseMany(ctx context.Context, n int, err error) refusal {
	r, kind := translate(s.o.Gate.HideBounds(ctx, err))
	s.metrics.refusals.WithLabelValues(kind).Add(float64(n))
	if kind != kindKey { // locks and conflicts are ordinary results of transactions
		s.metrics.requests.Failed(n)
	}
	if kind == kindInternal {
		s.log.Error("request failed", "err", err)
	}
	return r
}

// Kinds of refusals, for metrics.
const (
	kindInvalid  = "invalid_request"
	kindInternal = "internal"
	kindKey      = "key_error"
)

func translate(err error) (r refusal, kind string) {
	var (
		notFound     *region.NotFound
		notLeader    *region.NotLeader
		epoch        *region.EpochNotMatch
		store        *region.StoreNotMatch
		peer         *region.PeerMismatch
		key          *region.KeyNotInRegion
		busy         *region.Busy
		stale        *region.StaleCommand
		merging      *region.Merging
		recovering   *region.Recovering
		notReady     *region.DataNotReady
		diskFull     *region.DiskFull
		entry        *region.EntryTooLarge
		undetermined *region.Undetermined
		stopping     *region.Stopping
		declined     *region.Refused
		invalid      *request.Invalid
		large        *request.TooLarge
		unsupported  *unsupported
		foreign      *wrongCluster
		wrongKind    *request.WrongKind
		ofCatalog    *keyspace.Refusal
	)
	keys, known := txnwire.KeyErrors(err)
	if known {
		return refusal{text: err.Error(), keys: keys}, kindKey
	}
	e := &errorpb.Error{Message: err.Error()}
	switch {
	case errors.As(err, &notLeader):
		e.NotLeader, kind = &errorpb.NotLeader{RegionId: notLeader.Region, Leader: notLeader.Leader}, "not_leader"
	case errors.As(err, &epoch):
		e.EpochNotMatch, kind = &errorpb.EpochNotMatch{CurrentRegions: epoch.Current}, "epoch_not_match"
	case errors.As(err, &notFound):
		e.RegionNotFound, kind = &errorpb.RegionNotFound{RegionId: notFound.Region}, "region_not_found"
	case errors.As(err, &store):
		e.StoreNotMatch, kind = &errorpb.StoreNotMatch{RequestStoreId: store.Asked, ActualStoreId: store.Actual}, "store_not_match"
	case errors.As(err, &peer):
		e.MismatchPeerId, kind = &errorpb.MismatchPeerId{RequestPeerId: peer.Asked, StorePeerId: peer.Actual}, "mismatch_peer_id"
	case errors.As(err, &key):
		e.KeyNotInRegion, kind = &errorpb.KeyNotInRegion{
			Key: key.Key, RegionId: key.Region.GetId(), StartKey: key.Region.GetStartKey(), EndKey: key.Region.GetEndKey(),
		}, "key_not_in_region"
	case errors.As(err, &busy):
		e.ServerIsBusy, kind = &errorpb.ServerIsBusy{Reason: busy.Reason, BackoffMs: uint64(busy.RetryAfter.Milliseconds())}, "server_is_busy"
	case errors.As(err, &diskFull):
		e.DiskFull, kind = &errorpb.DiskFull{StoreId: []uint64{diskFull.Store}, Reason: err.Error()}, "disk_full"
	case errors.As(err, &notReady):
		e.DataIsNotReady, kind = &errorpb.DataIsNotReady{RegionId: notReady.Region, PeerId: notReady.Peer, SafeTs: notReady.Closed}, "data_is_not_ready"
	case errors.As(err, new(*txn.Overdue)):
		// Clients retry this error soon, on the same store, and within their usual limit. After
		// ServerIsBusy, client-go would wait for seconds each time, and for ten minutes in all.
		e.ReadIndexNotReady, kind = &errorpb.ReadIndexNotReady{Reason: err.Error()}, "overdue"
	case errors.As(err, &stale):
		e.StaleCommand, kind = &errorpb.StaleCommand{}, "stale_command"
	case errors.As(err, &merging):
		e.ProposalInMergingMode, kind = &errorpb.ProposalInMergingMode{RegionId: merging.Region}, "proposal_in_merging_mode"
	case errors.As(err, &recovering):
		e.RecoveryInProgress, kind = &errorpb.RecoveryInProgress{RegionId: recovering.Region}, "recovery_in_progress"
	case errors.As(err, &entry):
		e.RaftEntryTooLarge, kind = &errorpb.RaftEntryTooLarge{RegionId: entry.Region, EntrySize: entry.Size}, "raft_entry_too_large"
	case errors.As(err, &undetermined):
		var result extpb.UndeterminedResultFields
		result.AddMessage(undetermined.Why)
		extpb.Error(e).AddUndeterminedResult(result)
		kind = "undetermined"
	case errors.As(err, &stopping):
		kind = "stopping" // the message alone: the client tries another store
	case errors.As(err, &wrongKind) && wrongKind.Transactional:
		return refusalWithCause(err, keys[0], keyspace.CauseTransactionalCluster), kindInvalid
	case errors.As(err, &invalid), errors.As(err, &large), errors.As(err, &unsupported), errors.As(err, new(*txnwire.Unsupported)),
		errors.As(err, &foreign), errors.As(err, &wrongKind):
		return refusal{text: err.Error(), keys: keys}, kindInvalid
	case errors.As(err, &ofCatalog):
		return refusalWithCause(err, keys[0], ofCatalog.Cause), "keyspace"
	case errors.As(err, &declined):
		kind = "refused" // the message alone: a retry may succeed
	case errors.Is(err, context.DeadlineExceeded):
		// Clients match this text before they try another replica.
		e.ServerIsBusy, kind = &errorpb.ServerIsBusy{Reason: "deadline is exceeded"}, "deadline"
	case errors.Is(err, context.Canceled):
		kind = "cancelled" // the client has gone
	default:
		return refusal{text: err.Error(), keys: keys}, kindInternal
	}
	return refusal{region: e}, kind
}

// hard returns the refusal as a region error, for responses without a text. Of the
// errors that every client knows, RaftEntryTooLarge is the one that is shown to
// the user at once and not tried again. An error inside a row would be no
// substitute: clients read rows without looking for one.
func (r refusal) hard() *errorpb.Error {
	if r.region != nil {
		return r.region
	}
	return withCause(r, &errorpb.Error{Message: r.text, RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{}})
}

// undetermined reports whether the request may still take effect.
func (r refusal) undetermined() bool { return extpb.Error(r.region).HasUndeterminedResult() }

// final returns the refusal of a request that must not be repeated by itself: an
// unknown outcome becomes a text, which clients hand to the user.
func (r refusal) final() refusal {
	if r.undetermined() {
		return refusal{text: r.region.Message}
	}
	return r
}
