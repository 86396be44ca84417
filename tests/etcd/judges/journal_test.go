package judges

import (
	"context"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/robustness/model"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/etcd/faults"
)

// feedPosition returns the present position of the change feed, which begins with its first watch.
func feedPosition(t *testing.T, rows *client.Client) (position client.Position) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	for event, err := range rows.Watch(ctx, client.Watch{}) {
		require.NoError(t, err)
		if event.Kind == client.EventResolved {
			position = event.Position
			break
		}
	}
	return position
}

// readJournal returns requests that have the effects of all entries since start, when the keyspace
// was empty. It reads the stores' change feed, which also has the entries that were trimmed.
func readJournal(t *testing.T, rows *client.Client, start client.Position) (requests []model.EtcdRequest) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	now, err := rows.Now(ctx)
	require.NoError(t, err)
	journal := client.Watch{
		From: []byte{faults.JournalPrefix}, To: []byte{faults.JournalPrefix + 1},
		After: start, Until: now, Transactions: true,
	}

	revision, entries, trimmed := int64(1), 0, 0
	leases := make(leasesOfKeys)
	var version byte // of the last entry
	for event, err := range rows.Watch(ctx, journal) {
		require.NoError(t, err)
		require.NotEqual(t, client.EventReset, event.Kind, "the feed lacks a part of the journal")

		switch event.Kind {
		case client.EventDelete:
			trimmed++
		case client.EventPut:
			require.EqualValues(t, revision, binary.BigEndian.Uint64(event.Key[1:]), "the journal has a gap or a fork")
			entries++

			var changes []faults.Change
			version, revision, changes = decodeEntry(t, event.Value)
			requests = append(requests, requestsOf(t, changes, leases)...)
		}
	}

	require.Positive(t, entries, "the journal has no rows with the expected prefix")
	require.EqualValues(t, faults.Compressed, version, "the test would miss what the newest format adds")
	t.Logf("%d revisions in %d entries, of which %d were trimmed", revision, entries, trimmed)
	return requests
}

func decodeEntry(t *testing.T, row []byte) (version byte, lastRevision int64, changes []faults.Change) {
	parts, entry, err := faults.DecodeValue(row, 1)
	require.NoError(t, err)
	require.EqualValues(t, 1, parts[0], "the entries of this traffic fit into one row")

	lastRevision, changes, err = faults.DecodeEntry(entry)
	require.NoError(t, err)
	return entry[0], lastRevision, changes
}

func decodeKey(t *testing.T, value []byte) (payload string, lease int64) {
	numbers, rest, err := faults.DecodeKey(value)
	require.NoError(t, err)
	return string(rest), numbers[3]
}

// leasesOfKeys has the lease of each key's last put. A large deletion omits the values that name them.
type leasesOfKeys map[string]int64

// requestsOf returns a request for each revision of an entry, and for each grant and revocation.
func requestsOf(t *testing.T, changes []faults.Change, leases leasesOfKeys) (requests []model.EtcdRequest) {
	var revision uint64
	var unbound int64 // the last request has only deleted keys of this lease, unless it is 0

	for _, c := range changes {
		switch {
		case c.Revision != 0:
			operation, lease := operationOf(t, c, leases)
			if c.Revision != revision {
				revision, unbound = c.Revision, lease
				requests = append(requests, model.EtcdRequest{Type: model.Txn, Txn: &model.TxnRequest{}})
			}
			if lease != unbound {
				unbound = 0
			}

			txn := requests[len(requests)-1].Txn
			txn.OperationsOnSuccess = append(txn.OperationsOnSuccess, operation)

		case c.Row[0] == faults.LeasePrefix && len(c.Previous) > 0 && len(c.Value) > 0:
			requireSameLease(t, c)

		case c.Row[0] == faults.LeasePrefix:
			id := int64(binary.BigEndian.Uint64(c.Row[1:]))
			request := model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &model.LeaseGrantRequest{LeaseID: id}}
			if len(c.Value) == 0 {
				request = model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &model.LeaseRevokeRequest{LeaseID: id}}
			}

			// A revocation deletes the keys and then the lease. The model deletes those keys itself,
			// and the validation would mistake our deletions for a client's.
			if id == unbound {
				requests = requests[:len(requests)-1]
			}
			requests, unbound = append(requests, request), 0
		}
	}
	return requests
}

// requireSameLease checks a change that no request has caused. A sequencer that follows a short term
// stores the deadlines that it has assumed.
func requireSameLease(t *testing.T, c faults.Change) {
	before, _, err := faults.DecodeValue(c.Previous, 3)
	require.NoError(t, err)
	after, _, err := faults.DecodeValue(c.Value, 3)
	require.NoError(t, err)

	require.Equal(t, before[:2], after[:2], "the id and the time to live")
	require.Positive(t, after[2], "the deadline")
}

// operationOf returns the put or deletion of a key, and for a deletion the lease that the key had.
func operationOf(t *testing.T, c faults.Change, leases leasesOfKeys) (_ model.EtcdOperation, unbound int64) {
	key := string(c.Row[1:])
	if len(c.Value) == 0 {
		return model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: key}}, leases[key]
	}

	value, lease := decodeKey(t, c.Value)
	leases[key] = lease
	put := model.PutOptions{Key: key, Value: model.ToValueOrHash(value), LeaseID: lease}
	return model.EtcdOperation{Type: model.PutOperation, Put: put}, 0
}
