package pd20260805

import (
	"context"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	pd "github.com/tikv/pd/client"
	"github.com/tikv/pd/client/clients/gc"
	"github.com/tikv/pd/client/constants"
	"github.com/tikv/pd/client/pkg/caller"
)

// TestGC makes every call of garbage collection. The scheduler serves most of them with messages
// of its own, and this client has the generated ones.
func TestGC(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	checked := make(map[string]bool)
	expect := func(ok bool, what string, got any, err error) {
		t.Helper()
		checked[what] = true
		if !ok || err != nil {
			t.Fatalf("%s: %+v, %v", what, got, err)
		}
	}
	refused := func(err error, why string) {
		t.Helper()
		expect(err != nil && strings.Contains(err.Error(), why), why, err, nil)
	}
	c, err := pd.NewClientWithContext(ctx, caller.TestComponent, strings.Split(os.Getenv("FLOTILLA_SCHEDULER"), ","), pd.SecurityOption{})
	expect(true, "connect", nil, err)
	defer c.Close()
	states, control := c.GetGCStatesClient(constants.NullKeyspaceID), c.GetGCInternalController(constants.NullKeyspaceID)

	b, err := states.SetGCBarrier(ctx, "backup", 100, time.Hour)
	expect(b != nil && b.BarrierID == "backup" && b.BarrierTS == 100 && b.TTL == time.Hour, "SetGCBarrier", b, err)
	g, err := states.SetGlobalGCBarrier(ctx, "backup", 200, gc.TTLNeverExpire)
	expect(g != nil && g.BarrierTS == 200 && g.TTL == gc.TTLNeverExpire, "SetGlobalGCBarrier", g, err)
	txn, err := control.AdvanceTxnSafePoint(ctx, 300)
	expect(txn.OldTxnSafePoint == 0 && txn.NewTxnSafePoint == 100 && strings.Contains(txn.BlockerDescription, "backup"), "AdvanceTxnSafePoint", txn, err)
	moved, err := control.AdvanceGCSafePoint(ctx, 90)
	expect(moved.OldGCSafePoint == 0 && moved.NewGCSafePoint == 90, "AdvanceGCSafePoint", moved, err)

	state, err := states.GetGCState(ctx, gc.ExcludeGCBarriers(false))
	expect(state.KeyspaceID == constants.NullKeyspaceID && state.TxnSafePoint == 100 && state.GCSafePoint == 90, "GetGCState", state, err)
	barriers, err := state.GetGCBarriers()
	expect(len(barriers) == 1 && barriers[0].BarrierTS == 100 && !barriers[0].IsExpired(), "barriers", barriers, err)
	all, err := states.GetAllKeyspacesGCStates(ctx, gc.ExcludeGlobalGCBarriers(false))
	expect(len(all.GCStates) == 1 && all.GCStates[constants.NullKeyspaceID].TxnSafePoint == 100, "GetAllKeyspacesGCStates", all, err)
	globals, err := all.GetGlobalGCBarriers()
	expect(len(globals) == 1 && globals[0].BarrierTS == 200, "global barriers", globals, err)

	_, err = states.SetGCBarrier(ctx, "late", 99, time.Hour)
	refused(err, "behind the transaction safe point")
	_, err = control.AdvanceGCSafePoint(ctx, 101)
	refused(err, "after the transaction safe point")
	_, err = control.AdvanceTxnSafePoint(ctx, math.MaxInt64)
	refused(err, "in the future")
	state, err = c.GetGCStatesClient(0).GetGCState(ctx)
	expect(state.TxnSafePoint == 100 && state.GCSafePoint == 90, "GetGCState of DEFAULT", state, err)

	b, err = states.DeleteGCBarrier(ctx, "backup")
	expect(b != nil && b.BarrierTS == 100, "DeleteGCBarrier", b, err)
	b, err = states.DeleteGCBarrier(ctx, "backup")
	expect(b == nil, "DeleteGCBarrier again", b, err)
	reached, err := c.UpdateGCSafePoint(ctx, 300) //lint:ignore SA1019 client-go calls it
	expect(reached == 200, "UpdateGCSafePoint", reached, err)
	g, err = states.DeleteGlobalGCBarrier(ctx, "backup")
	expect(g != nil && g.BarrierTS == 200, "DeleteGlobalGCBarrier", g, err)
	reached, err = c.UpdateServiceGCSafePoint(ctx, "gc_worker", math.MaxInt64, 300) //lint:ignore SA1019 tools call it
	expect(reached == 300, "UpdateServiceGCSafePoint", reached, err)

	for _, client := range []reflect.Type{reflect.TypeFor[gc.GCStatesClient](), reflect.TypeFor[gc.InternalController]()} {
		for method := range client.Methods() {
			expect(checked[method.Name], "a check of the method", method.Name, nil)
		}
	}
}
