package etcdstore

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

func sampleEntry() *entry {
	l := lease{id: 9, ttl: 60, deadline: 1_800_000_000_000}
	kv := &mvccpb.KeyValue{Value: []byte("value"), CreateRevision: 2, ModRevision: 301, Version: 4, Lease: l.id}
	return &entry{
		from: position{300, 20}, to: position{301, 21}, history: 1000, start: 2000, compacted: 7,
		version: etcdrow.FirstVersion,
		changes: []*change{
			{row: leaseRow(l.id), value: l.encode()},
			{row: l.dueRow(), value: l.encode()},
			{row: boundRow(l.id, []byte("key")), value: boundValue},
			{row: keyRow([]byte("key")), value: encodeKeyValue(kv, etcdrow.FirstVersion), previous: rowValue(nil, 2, 3, 3, 0), revision: 301},
		},
	}
}

// The golden file is what earlier releases have stored, so it never changes.
func TestFormat(t *testing.T) {
	r := start(t).emptyKeyspace("golden")
	e := sampleEntry()
	tx := must(r.kv.Begin(t.Context()))
	require.NoError(t, putChanges(tx, []*entry{e}))
	require.NoError(t, putFolded(tx, e))
	require.NoError(t, putEntry(tx, e))
	require.NoError(t, tx.Put(rowKey(etcdrow.History), history{id: 1000, firstEvent: 6, origin: 3000}.encode()))
	require.NoError(t, tx.Commit(t.Context()))

	golden := strings.Fields(string(must(os.ReadFile("testdata/format.golden"))))
	require.Len(t, r.rows(), len(golden)/2)
	for i, row := range r.rows() {
		stored := client.Pair{Key: must(hex.DecodeString(golden[2*i])), Value: must(hex.DecodeString(golden[2*i+1]))}
		if row.Key[0] == etcdrow.Journal { // compression may differ between versions and platforms
			stored.Value = rowValue(must(new(partJoiner).add(stored)).encode(), 1)
		}
		require.Equal(t, stored, row)
	}

	require.ErrorIs(t, errorOf(decodeHistory([]byte{etcdrow.NewestVersion + 1, 0, 0, 0})), errUnknownFormat)
}

func FuzzEntry(f *testing.F) {
	f.Add(sampleEntry().encode())
	f.Add(sampleSummary().encode())
	compressed := sampleEntry()
	compressed.changes[3].value = encodeKeyValue(&mvccpb.KeyValue{Value: []byte(long("v"))}, etcdrow.CompressedVersion)
	f.Add(compressed.encode())
	f.Fuzz(func(t *testing.T, encoded []byte) {
		if s := decodeSummary(encoded); s != nil {
			require.Equal(t, s, decodeSummary(s.encode()))
		}
		require.Equal(t, decodeTerm(encoded), decodeTerm(decodeTerm(encoded).encode()))

		e, err := decodeEntry(position{}, encoded)
		if err != nil {
			return
		}

		require.Equal(t, e.changes, must(decodeEntry(position{}, e.encode())).changes)
		_, _ = new(eventPage).add(e) // must not panic
	})
}

func TestFormatOfTermsAndVersions(t *testing.T) {
	stored := term{member: member{5, "a:1"}, history: 6, began: 8, previous: 7, contested: true}
	require.Equal(t, "\x01\x0a\x0c\x10\x0e\x02a:1", string(stored.encode()))
	require.Equal(t, stored, decodeTerm(stored.encode()))

	e := sampleEntry()
	before := e.encode()
	e.version = etcdrow.UpgradedVersion
	require.Equal(t, append([]byte{2}, before[1:]...), e.encode())
}

// setVersion gives the journal and the folded position the version of an earlier release.
func (r *rig) setVersion(version byte) {
	tx := must(r.kv.Begin(r.t.Context()))
	for _, row := range r.rows(etcdrow.Journal) {
		e := must(new(partJoiner).add(row))
		e.version = version
		require.NoError(r.t, putEntry(tx, e))
	}

	fold := r.rows(etcdrow.Fold)[0]
	require.NoError(r.t, tx.Put(fold.Key, withVersion(fold.Value, version)))
	require.NoError(r.t, tx.Commit(r.t.Context()))
}

func TestTheSequencerUpgradesAKeyspaceOfAnyVersion(t *testing.T) {
	for version := byte(etcdrow.FirstVersion); version <= etcdrow.NewestVersion; version++ {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			r := start(t)
			earlier := r.manual()
			lease := earlier.grant(600)
			earlier.put("folded", "v")
			earlier.foldAll()
			earlier.put("in the journal", "v")
			r.setVersion(version)

			s := r.manual()
			requireData := func() {
				require.EqualValues(t, 2, s.countKeys())
				require.Len(t, must(s.eventsFrom(2)), 2)
				require.Positive(t, s.secondsLeft(lease))
			}
			requireData()
			require.Equal(t, version, s.latest().lastEntry.version, "a read changes nothing")

			s.takeOver()
			upgraded := max(version, etcdrow.OmittedValuesVersion)
			require.EqualValues(t, upgraded, s.latest().lastEntry.version)
			s.foldAll()
			require.EqualValues(t, upgraded, r.rows(etcdrow.Fold)[0].Value[0])
			requireData()
		})
	}
}

// The golden file has an entry of the version 3, in which a deletion omits the previous value.
func TestFormatOfOmittedValues(t *testing.T) {
	want := &entry{
		from: position{301, 21}, to: position{302, 22}, history: 1000, start: 2100, compacted: 7,
		version: etcdrow.OmittedValuesVersion,
		changes: []*change{
			{row: keyRow([]byte("key")), previous: omittedValue, revision: 302, index: 21},
			{row: boundRow(9, []byte("key")), previous: boundValue, index: 21},
		},
	}
	golden := must(hex.DecodeString(strings.TrimSpace(string(must(os.ReadFile("testdata/omitted.golden"))))))
	got := must(decodeEntry(want.from, golden))
	require.Equal(t, want.changes, got.changes)
	require.Equal(t, want.encode(), got.encode())
	require.EqualValues(t, 3, want.encode()[0])

	golden[0] = etcdrow.NewestVersion + 1
	require.ErrorIs(t, errorOf(decodeEntry(want.from, golden)), errUnknownFormat)
}
