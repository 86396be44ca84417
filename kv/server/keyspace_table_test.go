package server_test

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// columns lists the methods that concern keys, by what they do.
var columns = [][]string{
	{"KvGet", "KvBatchGet", "KvScan", "MvccGetByKey", "MvccGetByStartTs", "RawGet", "RawBatchGet", "RawScan", "RawBatchScan", "RawGetKeyTTL", "RawChecksum"},
	{"KvScanLock"},
	{"KvCleanup", "KvCheckTxnStatus", "KvCheckSecondaryLocks", "KvResolveLock", "KVPessimisticRollback"},
	{"KvCommit", "KvBatchRollback", "KvTxnHeartBeat"},
	{"KvPrewrite", "RawPut", "RawBatchPut", "RawCompareAndSwap"},
	{"KvPessimisticLock", "SplitRegion", "RawDelete", "RawBatchDelete"},
	{"KvDeleteRange", "UnsafeDestroyRange", "RawDeleteRange"},
}

// otherMethods are open to clients too. BatchCommands carries those above, GetLockWaitInfo, Watch and
// Claim have tests of their own, and the rest concern no keys.
var otherMethods = []string{
	"/tikvpb.Tikv/BatchCommands", "/tikvpb.Tikv/GetLockWaitInfo", "/tikvpb.Tikv/GetStoreSafeTS", "/tikvpb.Tikv/GetHealthFeedback",
	"/flotilla.feed.Feed/Watch",
	"/flotilla.claim.Claims/Claim",
}

// The outcomes in a row of the table: '+' is served, '0' is answered as empty, and a letter is refused.
var refusals = map[byte]keyspace.Reason{
	'D': keyspace.Denied, 'N': keyspace.NotFound, 'E': keyspace.NotEnabled, 'F': keyspace.OverQuota, 'W': keyspace.WrongKeyspace,
}

// A situation is a row of the table.
type situation struct {
	user     string
	state    string // of the keyspace
	all      bool   // requests have the mark of a job for all keyspaces
	outcomes string // for reading, scanning locks, resolving, finishing, putting, changing and deleting ranges
}

// withRights holds for every kind of keyspace, with its API version.
var withRights = []situation{
	{"writer", "enabled", false, "+++++++"},
	{"reader", "enabled", false, "+++DDDD"},
	{"stranger", "enabled", false, "D0DDDDD"},
	{"revoked", "enabled", false, "DDDDDDD"},
	{"admin", "enabled", false, "+++++++"},
	{"reader", "enabled", true, "+++DDDD"},
	{"stranger", "enabled", true, "DDDDDDD"},

	{"writer", "full", false, "++++F++"},
	{"writer", "full", true, "++++F++"},
	{"admin", "full", false, "++++F++"},
	{"admin", "full", true, "+++++++"},

	{"writer", "disabled", false, "E0++EEE"},
	{"writer", "disabled", true, "EE++EEE"},
	{"stranger", "disabled", false, "D0DDDDD"},
	{"admin", "disabled", false, "E0++EEE"},
	{"admin", "disabled", true, "+++++++"},

	{"writer", "archived", false, "E0EEEEE"},
	{"admin", "archived", true, "+++++++"},

	{"backup", "enabled", false, "++DDDDD"},
	{"backup", "enabled", true, "++DDDDD"},
	{"backup", "disabled", false, "E0DDDDD"},
	{"backup", "disabled", true, "++DDDDD"},
	{"backup", "archived", true, "++DDDDD"},
	{"revoked", "enabled", true, "DDDDDDD"},
}

var withoutRights = []situation{
	{"stranger", "enabled", false, "+++++++"},
	{"revoked", "enabled", true, "DDDDDDD"},
	{"stranger", "disabled", false, "E0++EEE"},
	{"stranger", "disabled", true, "+++++++"},
}

// v1InV2 holds for V1 requests to the transactional range of a V2 keyspace.
var v1InV2 = []situation{
	{"writer", "enabled", false, "00WWWW0"},
	{"stranger", "enabled", false, "00WWWW0"},
	{"admin", "enabled", false, "00WWWW0"},
	{"reader", "enabled", true, "+++DDDD"},
	{"stranger", "enabled", true, "DDDDDDD"},
	{"admin", "archived", true, "+++++++"},
	{"backup", "archived", true, "++DDDDD"},
}

const v1, v2 = kvrpcpb.APIVersion_V1, kvrpcpb.APIVersion_V2

var states = []string{"enabled", "full", "disabled", "archived"}

// tableCatalog has a prefix keyspace in each state and, if it can, a V2 keyspace. Their neighbours
// belong to the stranger.
func tableCatalog(of kind.Kind) *keyspace.Catalog {
	grants := keyspace.Grants{"writer": keyspace.Write, "reader": keyspace.Read, "revoked": keyspace.Write}
	c := &keyspace.Catalog{Revision: 1, Kind: of, Access: keyspace.Access{Enabled: true, Outside: grants}}
	c.Access.Backup = []string{"backup", "revoked"}
	add := func(name, state, prefix string) {
		c.LastID++
		k := keyspace.Keyspace{ID: c.LastID, Name: name, Prefix: []byte(prefix), State: keyspace.Enabled, Grants: grants, Full: state == "full"}
		switch state {
		case "disabled", "archived":
			k.State = keyspace.State(strings.ToUpper(state))
		case "before", "after":
			k.Grants = keyspace.Grants{"stranger": keyspace.Write}
		}
		c.Keyspaces = append(c.Keyspaces, k)
	}
	all := slices.Insert(slices.Insert(slices.Clone(states), 1, "after"), 0, "before")
	for i, state := range all {
		add("prefix-"+state, state, fmt.Sprint("p", i))
	}
	if of == kind.Transactional {
		c.Reservation = keyspace.Reserved
		for _, state := range all {
			add("v2-"+state, state, "")
		}
	}
	return c
}

// table is a store in which each range has keys and values that name their region.
type table struct {
	*shared
	before map[storedRow]string
	doors  map[string][]caller // by user: unary, and in a stream
}

var outside = keyspace.PrefixRange([]byte("a"))

func startTable(t *testing.T, of kind.Kind) *table {
	b := &table{shared: startShared(t, tableCatalog(of)), doors: map[string][]caller{}}
	for _, user := range []string{"writer", "reader", "stranger", "revoked", "admin", "backup"} {
		conn := b.as(t, user)
		stream, err := conn.BatchCommands(t.Context())
		require.NoError(t, err)
		b.doors[user] = []caller{unaryDoor(conn), streamDoor(&lane{stream, t, 1})}
	}
	revoked, err := b.certs.Certificate("revoked")
	require.NoError(t, err)
	b.change(func(c *keyspace.Catalog) { c.Access.Revoked = []string{revoked.SerialNumber.Text(16)} })

	b.fill(t, outside)
	for _, k := range b.Index().Keyspaces {
		for _, r := range k.Ranges() {
			b.fill(t, r)
		}
	}
	b.before = b.rows(t)
	return b
}

func keyIn(r keyspace.Range, name string) []byte { return slices.Concat(r.Start, []byte(name)) }

// fill stores two keys. In a transactional range, the second is locked.
func (b *table) fill(t *testing.T, r keyspace.Range) {
	c := b.contextOf(r.Start, v1)
	extpb.Context(c).AddAllKeyspaces(true)
	secret := fmt.Sprintf("secret-%d-", c.RegionId)
	for i, key := range [][]byte{keyIn(r, "k"), keyIn(r, secret)} {
		if isRaw := b.Index().Kind == kind.Raw; isRaw || r.Start[0] == 'r' {
			kv := map[bool]*raw.KV{true: b.options.Raw, false: b.options.RawV2}[isRaw]
			ref := region.Ref{Region: c.RegionId, Epoch: region.Epoch{ConfVer: 1, Version: 1}}
			require.NoError(t, kv.Write(t.Context(), ref, raw.Write{Entries: []raw.Entry{{Key: key, Value: []byte(secret)}}}))
			continue
		}
		var prewritten kvrpcpb.PrewriteResponse
		b.doors["admin"][0](t, &kvrpcpb.PrewriteRequest{
			Context: c, Mutations: []*kvrpcpb.Mutation{{Key: key, Value: []byte(secret)}}, PrimaryLock: key, StartVersion: uint64(10 + 10*i),
		}, &prewritten)
		require.Empty(t, prewritten.String())
		if i == 0 {
			b.doors["admin"][0](t, &kvrpcpb.CommitRequest{Context: c, Keys: [][]byte{key}, StartVersion: 10, CommitVersion: 11}, new(kvrpcpb.CommitResponse))
		}
	}
}

// requestsFor returns requests of a method. The first is proper. The others have empty or open
// bounds, or reach for a key of the next range.
func requestsFor(method string, c *kvrpcpb.Context, r keyspace.Range) (all []any) {
	m, _ := reflect.TypeFor[tikvpb.TikvServer]().MethodByName(method)
	own, foreign := keyIn(r, "k"), keyIn(keyspace.Range{Start: r.End}, "k")
	for _, s := range []struct {
		key, start, end []byte
		reverse         bool
	}{
		{own, r.Start, r.End, false}, {own, r.Start, nil, false}, {own, nil, r.End, false}, {nil, nil, nil, false},
		{own, r.End, nil, true}, {own, nil, nil, true}, {foreign, r.Start, []byte{0xff}, false}, {foreign, r.End, nil, false},
	} {
		req := reflect.New(m.Type.In(1).Elem())
		mutation := &kvrpcpb.Mutation{Key: s.key}
		if prewrite, is := req.Interface().(*kvrpcpb.PrewriteRequest); is {
			prewrite.TryOnePc = true // it shows that nothing is deleted, so a full keyspace has no margin for it
		}
		if lock, is := req.Interface().(*kvrpcpb.PessimisticLockRequest); is {
			lock.ForUpdateTs, mutation.Op = 30, kvrpcpb.Op_PessimisticLock
		}
		for names, value := range map[string]any{
			"Context": c, "Key PrimaryKey PrimaryLock": s.key, "Keys SplitKeys": [][]byte{s.key},
			"Pairs": []*kvrpcpb.KvPair{{Key: s.key}}, "Mutations": []*kvrpcpb.Mutation{mutation},
			"StartKey": s.start, "EndKey": s.end, "Ranges": []*kvrpcpb.KeyRange{{StartKey: s.start, EndKey: s.end}},
			"Reverse": s.reverse, "ReturnValues": true, "Limit EachLimit": uint32(100),
			"StartTs": uint64(10), "Version MaxVersion StartVersion LockTs": uint64(30), "CommitVersion": uint64(31),
		} {
			for name := range strings.FieldsSeq(names) {
				if field := req.Elem().FieldByName(name); field.IsValid() {
					field.Set(reflect.ValueOf(value))
				}
			}
		}
		if !slices.ContainsFunc(all, func(other any) bool { return reflect.DeepEqual(other, req.Interface()) }) {
			all = append(all, req.Interface())
		}
	}
	return all
}

// check sends the requests of all raw or all transactional methods to a range.
func (b *table) check(t *testing.T, s situation, r keyspace.Range, v kvrpcpb.APIVersion, isRaw bool, except ...string) {
	c := b.contextOf(r.Start, v)
	c.KeyspaceId = b.Index().LastID // which stores must not believe
	if s.all {
		extpb.Context(c).AddAllKeyspaces(true)
	}
	if strings.Contains(s.outcomes, "N") {
		c.MaxExecutionDurationMs = 1 // shortens the wait for a newer catalog
	}
	for column, methods := range columns {
		for _, method := range methods {
			if strings.HasPrefix(method, "Raw") != isRaw && method != "SplitRegion" || slices.Contains(except, method) {
				continue
			}
			for i, req := range requestsFor(method, c, r) {
				for door, call := range b.doors[s.user] {
					if door == 0 || streams(req) {
						b.checkOne(t, call, req, s.outcomes[column], i == 0, fmt.Sprintf("%v, %v, %q: %s, request %d, door %d", s, v, r.Start, method, i, door))
					}
				}
			}
		}
	}
}

var secrets = regexp.MustCompile(`secret-\d+-`)

func (b *table) checkOne(t *testing.T, call caller, req any, outcome byte, proper bool, name string) {
	response, in := emptyResponse(req), b.regions[req.(interface{ GetContext() *kvrpcpb.Context }).GetContext().RegionId-1]
	b.effects.Store(0)
	b.reads.Store(0)
	call(t, req, response)
	text, served := fmt.Sprint(response), b.effects.Load()+b.reads.Load() > 0
	for _, secret := range secrets.FindAllString(text, -1) {
		require.True(t, outcome == '+' && secret == fmt.Sprintf("secret-%d-", in.Id), "%s reveals %s", name, text)
	}
	if b.effects.Load() > 0 {
		require.False(t, strings.HasPrefix(name, "{backup") || strings.HasPrefix(name, "{reader"), "%s writes", name)
		for _, key := range b.restore(t, b.before) {
			require.True(t, outcome == '+' && region.Contains(in, []byte(key)), "%s changes %q", name, key)
		}
	}
	if _, destroys := req.(*kvrpcpb.UnsafeDestroyRangeRequest); destroys && (!proper || outcome == '0') {
		// It names no region. Every improper range has a part that only the administrator may delete.
		require.True(t, proper || !served || strings.HasPrefix(name, "{admin") || !b.Index().Access.Enabled || in.StartKey[0] >= 'r', name)
		return
	}
	require.True(t, outcome == '+' || !served, "%s is served", name)
	switch {
	case outcome == '+' && proper:
		require.True(t, served && regionErrorOf(response) == nil, "%s: %s", name, text)
	case outcome == '0' && proper:
		_, isGet := req.(*kvrpcpb.GetRequest)
		require.Equal(t, map[bool]string{true: "not_found:true "}[isGet], text, name)
	case refusals[outcome] != "":
		require.Contains(t, text, string(refusals[outcome])+": ", name)
	}
}

// checkRights goes through the rows that hold for every kind of keyspace.
func (b *table) checkRights(t *testing.T, rows []situation) {
	isRaw := b.Index().Kind == kind.Raw
	for _, s := range rows {
		b.check(t, s, b.Index().Named("prefix-" + s.state).Ranges()[0], v1, isRaw)
		if s.state == "enabled" {
			b.check(t, s, outside, kvrpcpb.APIVersion_V1TTL, isRaw)
		}
		if k := b.Index().Named("v2-" + s.state); k != nil {
			b.check(t, s, keyspace.Raw.Range(k.ID), v2, true)
			b.check(t, s, keyspace.Txn.Range(k.ID), v2, false)
		}
	}
}

func TestKeyspaceTableOfRights(t *testing.T) {
	for _, of := range []kind.Kind{kind.Raw, kind.Transactional} {
		b := startTable(t, of)
		b.checkRights(t, withRights)
		b.change(func(c *keyspace.Catalog) { c.Access.Enabled = false })
		b.checkRights(t, withoutRights)
	}
}

func TestKeyspaceTableOfVersions(t *testing.T) {
	b := startTable(t, kind.Transactional)
	for _, s := range v1InV2 {
		b.check(t, s, keyspace.Txn.Range(b.Index().Named("v2-"+s.state).ID), v1, false)
	}
	own, wrong := b.Index().Named("v2-enabled").ID, situation{user: "admin", outcomes: "WWWWWWW"}
	b.check(t, v1InV2[0], keyspace.Raw.Range(own), v1, false)
	for mode, isRaw := range map[keyspace.Mode]bool{keyspace.Raw: true, keyspace.Txn: false} {
		b.check(t, wrong, outside, v2, isRaw)
		b.check(t, wrong, b.Index().Named("prefix-enabled").Ranges()[0], v2, isRaw)
		b.check(t, wrong, mode.Range(own), v2, !isRaw, "SplitRegion")
		b.check(t, situation{user: "writer", outcomes: "N0NNNNN"}, mode.Range(99), v2, isRaw)
	}

	b.change(func(c *keyspace.Catalog) { c.Reservation, c.Keyspaces = keyspace.Closed, nil })
	b.check(t, situation{user: "admin", outcomes: "++++WW+"}, keyspace.Txn.Range(own), v1, false)

	b = startTable(t, kind.Raw)
	for _, isRaw := range []bool{false, true} {
		b.check(t, situation{user: "admin", outcomes: "NNNNNNN"}, outside, v2, isRaw)
	}
}

// A method that clients may call has a column in the table, or is not offered.
func TestKeyspaceTableIsComplete(t *testing.T) {
	r, listed := start(t, nil), slices.Concat(columns...)
	for _, method := range server.ClientMethods() {
		if slices.Contains(listed, strings.TrimPrefix(method, "/tikvpb.Tikv/")) || slices.Contains(otherMethods, method) {
			continue
		}
		err := r.conn.Invoke(t.Context(), method, new(kvrpcpb.GetRequest), new(kvrpcpb.GetResponse))
		require.Equal(t, codes.Unimplemented, status.Code(err), "%s needs a place in the table, and a rule in package gate", method)
	}
}
