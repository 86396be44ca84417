package raftframe

import (
	"bytes"
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// The kinds of records.
const (
	kindGeneral = iota
	kindAcknowledgement
	kindAppend
)

// Writer builds frames, and reuses their memory. The zero value is ready.
type Writer struct {
	frame   tikvpb.BatchRaftMessage
	records []byte
	compact bool // a message of the frame is
}

// Reset begins the next frame.
func (w *Writer) Reset() {
	clear(w.frame.Msgs)
	w.frame.Msgs, w.frame.XXX_unrecognized = w.frame.Msgs[:0], w.frame.XXX_unrecognized[:0]
	w.records, w.compact = w.records[:0], false
}

// Add adds a message in its general form.
func (w *Writer) Add(m *raft_serverpb.RaftMessage) {
	w.frame.Msgs, w.records = append(w.frame.Msgs, m), append(w.records, kindGeneral)
}

// AddCompact adds a message for which Size has reported a compact form.
func (w *Writer) AddCompact(m *raft_serverpb.RaftMessage) {
	r, kind := m.Message, uint64(kindAcknowledgement)
	if r.MsgType == eraftpb.MessageType_MsgAppend {
		kind = kindAppend
	}
	w.compact = true
	w.put(kind, m.RegionId, r.From, r.To, m.RegionEpoch.ConfVer, m.RegionEpoch.Version, r.Term, r.Index)
	if kind == kindAppend {
		w.put(r.LogTerm, r.Commit, uint64(len(r.Entries)))
		for _, e := range r.Entries {
			w.records = protowire.AppendBytes(w.records, e.Data)
		}
	}
}

func (w *Writer) put(numbers ...uint64) {
	records := w.records
	for _, n := range numbers {
		records = binary.AppendUvarint(records, n)
	}
	w.records = records
}

// Frame returns the frame, which is valid until Reset. Without a compact message, every release
// can read it.
func (w *Writer) Frame() *tikvpb.BatchRaftMessage {
	if w.compact {
		w.frame.XXX_unrecognized = w.frame.XXX_unrecognized[:0]
		extpb.BatchRaftMessage(&w.frame).AddRecords(w.records)
	}
	return &w.frame
}

// ErrMalformed means that the records of a frame cannot be decoded.
var ErrMalformed = errors.New("malformed frame of raft messages")

// Read passes the messages of a frame to general and compact, in order, until one of them returns
// an error. from and to are the stores of the stream. The functions own the messages.
func Read(frame *tikvpb.BatchRaftMessage, from, to uint64, general func(*raft_serverpb.RaftMessage) error, compact func(*Message) error) error {
	records := extpb.BatchRaftMessage(frame).Records()
	r, rest := reader{data: records}, frame.Msgs
	for len(r.data) > 0 || len(rest) > 0 {
		kind := uint64(kindGeneral)
		if len(r.data) > 0 {
			kind = r.number()
		}
		err := ErrMalformed
		switch {
		case r.bad:
		case kind == kindGeneral && len(rest) > 0:
			err, rest = general(rest[0]), rest[1:]
		case kind == kindAcknowledgement, kind == kindAppend:
			if m := r.message(kind == kindAppend); !r.bad {
				m.FromStore, m.ToStore = from, to
				err = compact(m)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reader decodes records. After an error it is bad, and has no data left.
type reader struct {
	data []byte
	bad  bool
	free []Message
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.data)
	if size <= 0 {
		r.data, r.bad = nil, true
		return 0
	}
	r.data = r.data[size:]
	return n
}

// arrayMessages is the number of messages that share an array.
const arrayMessages = 16

func (r *reader) message(isAppend bool) *Message {
	if len(r.free) == 0 {
		const leastBytes = 7
		r.free = make([]Message, min(arrayMessages, 1+len(r.data)/leastBytes))
	}
	m := &r.free[0]
	r.free = r.free[1:]
	m.Region, m.From, m.To, m.ConfVer, m.Version = r.number(), r.number(), r.number(), r.number(), r.number()
	m.Term, m.Index, m.Append = r.number(), r.number(), isAppend
	if isAppend {
		m.LogTerm, m.Commit = r.number(), r.number()
		r.entries(m, r.number())
	}
	return m
}

// entries decodes the entries of an append. Each gets its own memory, because the log keeps the
// entries of some regions much longer than those of others.
func (r *reader) entries(m *Message, count uint64) {
	if count > maxEntries {
		r.data, r.bad = nil, true
	}
	for i := uint64(0); i < count && !r.bad; i++ {
		size := r.number()
		if size > uint64(len(r.data)) {
			r.data, r.bad = nil, true
			return
		}
		e := &struct {
			eraftpb.Entry
			list [1]*eraftpb.Entry // saves an allocation in the usual case
		}{Entry: eraftpb.Entry{Term: m.Term, Index: m.Index + 1 + i}}
		if size > 0 {
			e.Data, r.data = bytes.Clone(r.data[:size]), r.data[size:]
		}
		if i == 0 {
			m.Entries = e.list[:0]
		}
		m.Entries = append(m.Entries, &e.Entry)
	}
}
