package core

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// Guests find a room free, and all try to book it. They write different keys, so only the condition on
// the range keeps them apart. An increment makes the gateway use a pessimistic transaction.
func TestOnlyOneInsertIntoAnUnchangedRangeCommits(t *testing.T) {
	r := start(t, Options{})
	r.SplitTxn([]byte("room/"), []byte("room/5"))

	for room := range 30 {
		prefix := fmt.Sprintf("room/%d/", room)
		free := &gatewaypb.Condition{
			Range: &gatewaypb.Range{Prefix: []byte(prefix)},
			Test:  &gatewaypb.Condition_UnchangedSince{UnchangedSince: must(r, (*Call).Txn, &gatewaypb.TxnRequest{}).Position},
		}

		var guests sync.WaitGroup
		for guest := range 6 {
			ops := []*gatewaypb.Operation{putOp(fmt.Sprint(prefix, guest), nil)}
			if (room+guest)%3 == 0 {
				ops = append(ops, &gatewaypb.Operation{Op: gatewaypb.Operation_INCREMENT, Key: fmt.Append(nil, "nights/", guest)})
			}
			guests.Go(func() {
				_, err := do(r, (*Call).Txn, &gatewaypb.TxnRequest{Conditions: []*gatewaypb.Condition{free}, Success: ops})
				assert.NoError(t, err)
			})
		}
		guests.Wait()
		require.Len(t, must(r, (*Call).Scan, &gatewaypb.ScanRequest{Prefix: []byte(prefix)}).Pairs, 1)
	}
}

func TestTheKeysOfRangesAreLimited(t *testing.T) {
	r := start(t, Options{})
	key := func(i int) []byte { return fmt.Appendf(nil, "%06d", i) }
	require.NoError(t, r.Client().Update(t.Context(), func(tx *client.Tx) (err error) {
		for i := 0; i <= MaxRangeKeys && err == nil; i++ {
			err = tx.Put(key(i), nil)
		}
		return err
	}))
	deleteFrom := func(start int) (*gatewaypb.TxnResponse, error) {
		op := &gatewaypb.Operation{Op: gatewaypb.Operation_DELETE_RANGE, Range: &gatewaypb.Range{Start: key(start)}}
		return do(r, (*Call).Txn, &gatewaypb.TxnRequest{Success: []*gatewaypb.Operation{op}})
	}

	_, err := deleteFrom(0)
	require.Equal(t, http.StatusRequestEntityTooLarge, Describe(err).HTTP)

	resp, err := deleteFrom(1)
	require.NoError(t, err)
	require.EqualValues(t, MaxRangeKeys, resp.Results[0].Deleted)
	require.Len(t, must(r, (*Call).Scan, &gatewaypb.ScanRequest{}).Pairs, 1)
}

// A store of an earlier release reports no commit timestamp, which must not pass for a missing key.
func TestAnUnknownCommitTimestampIsAnError(t *testing.T) {
	missing := &gatewaypb.Condition{Test: &gatewaypb.Condition_CommitTs{}}
	_, err := holds(missing, client.Entry{Value: []byte{}})
	require.ErrorIs(t, err, errNoCommitTs)
}
