package raftframe

import (
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

const fromStore, toStore = 1, 2

func acknowledgement() *raft_serverpb.RaftMessage {
	m := Message{Region: 300, ConfVer: 4, Version: 5, From: 301, FromStore: fromStore, To: 302, ToStore: toStore, Term: math.MaxUint64, Index: 70}
	return m.Expand()
}

func appendOf(data ...string) *raft_serverpb.RaftMessage {
	m := acknowledgement()
	r := m.Message
	r.MsgType, r.LogTerm, r.Commit = eraftpb.MessageType_MsgAppend, 6, 69
	for i, d := range data {
		r.Entries = append(r.Entries, &eraftpb.Entry{Term: r.Term, Index: r.Index + 1 + uint64(i), Data: []byte(d)})
	}
	return m
}

func encoded(t testing.TB, messages ...*raft_serverpb.RaftMessage) []byte {
	data, err := (&tikvpb.BatchRaftMessage{Msgs: messages}).Marshal()
	require.NoError(t, err)
	return data
}

// write returns a frame as a link sends it.
func write(t testing.TB, w *Writer, messages ...*raft_serverpb.RaftMessage) []byte {
	defer w.Reset()
	for _, m := range messages {
		if _, compact := Size(m); compact {
			w.AddCompact(m)
		} else {
			w.Add(m)
		}
	}
	data, err := w.Frame().Marshal()
	require.NoError(t, err)
	return data
}

// read returns the messages of a frame in their general form, and how many were compact.
func read(data []byte) (messages []*raft_serverpb.RaftMessage, compact int, err error) {
	var frame tikvpb.BatchRaftMessage
	if err := frame.Unmarshal(data); err != nil {
		return nil, 0, err
	}
	general := func(m *raft_serverpb.RaftMessage) error {
		messages = append(messages, m)
		return nil
	}
	err = Read(&frame, fromStore, toStore, general, func(m *Message) error {
		compact++
		return general(m.Expand())
	})
	return messages, compact, err
}

func TestMessagesKeepTheirOrderAndContent(t *testing.T) {
	heartbeat := acknowledgement()
	heartbeat.Message.MsgType = eraftpb.MessageType_MsgHeartbeat
	large := appendOf(string(make([]byte, maxBytes)))
	many := appendOf(make([]string, maxEntries+1)...)
	sent := slices.Repeat([]*raft_serverpb.RaftMessage{appendOf("a"), heartbeat, acknowledgement(), appendOf(), large, appendOf("", "bc", "d"), many}, 10)
	var w Writer
	for range 2 { // the second frame reuses the memory
		got, compact, err := read(write(t, &w, sent...))
		require.NoError(t, err)
		require.Equal(t, 40, compact)
		require.Equal(t, encoded(t, sent...), encoded(t, got...))
	}
	require.Equal(t, encoded(t, heartbeat), write(t, &w, heartbeat), "a frame without compact messages is that of every release")
}

// fields returns the fields of a message and of the messages in it.
func fields(v reflect.Value, path string) map[string]reflect.Value {
	all := map[string]reflect.Value{path: v}
	switch {
	case v.Kind() == reflect.Slice && v.Len() > 0 && v.Index(0).Kind() == reflect.Pointer:
		return fields(v.Index(0), path+"[0]")
	case v.Kind() == reflect.Pointer && !v.IsNil():
		for field, value := range v.Elem().Fields() {
			for name, inner := range fields(value, path+"."+field.Name) {
				all[name] = inner
			}
		}
	}
	return all
}

// Whichever field is set, also one that kvproto adds later, the message arrives with it.
func TestNoFieldIsLost(t *testing.T) {
	for _, fresh := range []func() *raft_serverpb.RaftMessage{acknowledgement, func() *raft_serverpb.RaftMessage { return appendOf("a") }} {
		for name := range fields(reflect.ValueOf(fresh()), "m") {
			m := fresh()
			switch f := fields(reflect.ValueOf(m), "m")[name]; {
			case !f.CanSet(), f.Kind() == reflect.Struct, name == "m.FromPeer.StoreId", name == "m.ToPeer.StoreId": // the stream has the stores
				continue
			case f.CanUint():
				f.SetUint(f.Uint() + 1)
			case f.CanInt():
				f.SetInt(f.Int() + 1)
			case f.Kind() == reflect.Bool:
				f.SetBool(true)
			case f.Kind() == reflect.Pointer && f.IsNil():
				f.Set(reflect.New(f.Type().Elem()))
			case f.Kind() == reflect.Pointer:
				if name == "m.Message.Entries[0]" {
					continue // it could not be encoded in any form
				}
				f.SetZero()
			case f.Type().Elem().Kind() == reflect.Uint8:
				f.SetBytes(protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 1))
			default:
				f.Set(reflect.Append(f, reflect.New(f.Type().Elem().Elem())))
			}
			got, _, err := read(write(t, new(Writer), m))
			require.NoError(t, err, name)
			require.Equal(t, encoded(t, m), encoded(t, got...), name)
		}
	}
}

func frameOf(records []byte) []byte {
	var f extpb.BatchRaftMessageFields
	f.AddRecords(records)
	return f
}

func TestMalformedRecordsAreRejected(t *testing.T) {
	var w Writer
	w.AddCompact(appendOf("data", "more"))
	for n := 1; n < len(w.records); n++ {
		got, _, err := read(frameOf(w.records[:n]))
		require.ErrorIs(t, err, ErrMalformed, "cut after %d bytes", n)
		require.Empty(t, got)
	}
	for name, records := range map[string][]byte{
		"an unknown kind":           {3},
		"a missing general message": {kindGeneral},
		"too many entries":          append([]byte{kindAppend, 1, 1, 1, 1, 1, 1, 1, 1, 1, maxEntries + 1}, make([]byte, maxEntries+1)...),
		"a number that overflows":   append([]byte{kindAcknowledgement}, slices.Repeat([]byte{0xff}, 80)...),
	} {
		_, _, err := read(frameOf(records))
		require.ErrorIs(t, err, ErrMalformed, name)
	}
}

// FuzzRead checks that whatever decodes also survives being sent again.
func FuzzRead(f *testing.F) {
	var w Writer
	w.AddCompact(appendOf("a", ""))
	w.AddCompact(acknowledgement())
	f.Add(w.records)
	f.Fuzz(func(t *testing.T, records []byte) {
		first, _, err := read(frameOf(records))
		if err != nil {
			require.ErrorIs(t, err, ErrMalformed)
			return
		}
		second, _, err := read(write(t, new(Writer), first...))
		require.NoError(t, err)
		require.Equal(t, encoded(t, first...), encoded(t, second...))
	})
}
