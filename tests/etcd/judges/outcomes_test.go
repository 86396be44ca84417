package judges

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

// uncertainCompactions returns the compactions that got no response.
//
// An entry of the journal has only the last compacted revision of its batch, so it cannot tell
// which compactions ran, or between which writes. etcd's validation drops a failed request that is
// not among the persisted ones. If it is at their end, the search tries both outcomes at any time.
func uncertainCompactions(reports []report.ClientReport) (requests []model.EtcdRequest) {
	for _, r := range reports {
		for _, op := range r.KeyValue {
			request := op.Input.(model.EtcdRequest)
			if request.Type == model.Compact && op.Output.(model.MaybeEtcdResponse).Error != "" {
				requests = append(requests, request)
			}
		}
	}
	return requests
}

// narrowSearch prepares a history for the search for a linearization, which otherwise does not end
// after a few faults: gateways respond to many requests at once, and many writes time out.
//
// It cannot hide a bug, because it only removes possibilities. It chooses one of the outcomes that a
// failed write may have, and a part of the time in which a request may take effect.
func narrowSearch(t *testing.T, reports []report.ClientReport, persisted []model.EtcdRequest) {
	var operations []*porcupine.Operation
	for _, r := range reports {
		for i := range r.KeyValue {
			operations = append(operations, &r.KeyValue[i])
		}
	}

	settleWrites(t, operations, persisted)
	orderCalls(t, operations)

	// The other failed writes have had no effect.
	for i, r := range reports {
		reports[i].KeyValue = slices.DeleteFunc(r.KeyValue, func(op porcupine.Operation) bool {
			request := op.Input.(model.EtcdRequest)
			return op.Output.(model.MaybeEtcdResponse).Error != "" && !request.IsRead() && request.Type != model.Compact
		})
	}
}

// settleWrites finds a failed write for each persisted one that no client has a response for, and
// gives it that revision. Of several that fit, the earliest can stand for the others.
func settleWrites(t *testing.T, operations []*porcupine.Operation, persisted []model.EtcdRequest) {
	type write struct {
		effect   any
		revision int64
	}
	acknowledged, failed := map[write]bool{}, map[any][]*porcupine.Operation{}

	slices.SortFunc(operations, func(a, b *porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	for _, op := range operations {
		effect, response := effectOf(op.Input.(model.EtcdRequest)), op.Output.(model.MaybeEtcdResponse)
		_, deletes := effect.(model.DeleteOptions)

		switch {
		case effect == nil, response.Txn != nil && response.Txn.Failure:
		case response.Error != "":
			failed[effect] = append(failed[effect], op)
		case !deletes || response.Txn.Results[0].Deleted > 0:
			acknowledged[write{effect, response.Revision}] = true
		}
	}

	state, err := model.NewReplay(persisted).StateForRevision(1)
	require.NoError(t, err)

	for _, request := range persisted {
		before, effect := state, effectOf(request)
		state, _ = state.Step(request)
		if effect == nil || acknowledged[write{effect, state.Revision}] {
			continue
		}

		i := slices.IndexFunc(failed[effect], func(op *porcupine.Operation) bool {
			after, _ := before.Step(op.Input.(model.EtcdRequest))
			return after.Equal(state)
		})
		if i < 0 {
			t.Errorf("no request explains %+v at revision %d of the journal", effect, state.Revision)
			continue
		}

		op := failed[effect][i]
		op.Output, op.Return = model.MaybeEtcdResponse{Persisted: true, PersistedRevision: state.Revision}, math.MaxInt64
		failed[effect] = slices.Delete(failed[effect], i, i+1)
	}
}

// orderCalls lets each request begin after those with lower revisions, which it must follow in any
// linearization. The search tries requests in the order of their calls, and so rarely turns back.
func orderCalls(t *testing.T, operations []*porcupine.Operation) {
	byRevision := map[int64][]*porcupine.Operation{}
	for _, op := range operations {
		response := op.Output.(model.MaybeEtcdResponse)
		if revision := max(response.Revision, response.PersistedRevision); revision > 0 {
			byRevision[revision] = append(byRevision[revision], op)
		}
	}

	var latest int64
	for _, revision := range slices.Sorted(maps.Keys(byRevision)) {
		earliest := latest + 1
		for _, op := range byRevision[revision] {
			if op.Return <= earliest {
				t.Errorf("a request saw a revision below %d, although it began after a response with that one", revision)
				return
			}

			op.Call = max(op.Call, earliest)
			latest = max(latest, op.Call)
		}
	}
}

// effectOf identifies a write of this traffic by its first put, its only deletion, or the lease that
// it revokes. It returns nil for other requests. Nobody can use the lease of a failed grant.
func effectOf(request model.EtcdRequest) (effect any) {
	switch request.Type {
	case model.LeaseRevoke:
		return *request.LeaseRevoke
	case model.Txn:
		for _, operation := range request.Txn.OperationsOnSuccess {
			switch operation.Type {
			case model.PutOperation:
				return operation.Put
			case model.DeleteOperation:
				effect = operation.Delete
			}
		}
	}
	return effect
}
