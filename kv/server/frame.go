package server

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/kv/raw"
)

// frame is a BatchCommandsRequest as the store reads it.
//
// Single gets and plain single writes are by far the most frequent commands. They are decoded by
// hand, into one piece of memory and without copying; the generated code allocates about nine
// times. The generated code decodes every other form.
type frame struct {
	commands []incoming
	ids      []uint64
	bytes    int // on the wire, of a part

	lastContext []byte // of the command before, often the same again
	context     *kvrpcpb.Context
}

// incoming is one command: a single, or any other.
type incoming struct {
	id      uint64 // of a single in a group
	kind    singleKind
	commits bool // the answer to a transactional get includes the commit timestamp
	forCAS  bool // the request sets for_cas, which changes nothing: every write excludes a swap
	single  single
	context *kvrpcpb.Context                     // of a single; shared, not to be changed
	other   *tikvpb.BatchCommandsRequest_Request // if kind is notSingle
}

// single is a get, put or delete of one key. Its slices belong to the frame.
type single struct {
	cf    string
	entry raw.Entry
	at    uint64 // of a transactional get
}

type singleKind uint8

const (
	notSingle singleKind = iota
	singleGet
	singlePut
	singleDelete
	singleTxnGet
)

// The fields of BatchCommandsRequest, and of its Request.
const (
	fieldRequests   = 1
	fieldRequestIDs = 2

	fieldTxnGet    = 1
	fieldPrewrite  = 3
	fieldCommit    = 4
	fieldRawGet    = 13
	fieldRawPut    = 15
	fieldRawDelete = 17

	fieldContext = 1 // of every command
)

// maxCommands is far above what clients put into a frame. Tiny commands take much more memory
// than they have bytes.
const maxCommands = 1 << 16

// Unmarshal decodes a whole frame, which goes on using data.
func (f *frame) Unmarshal(data []byte) error {
	f.commands = slices.Grow(f.commands, countRequests(data))
	for len(data) > 0 {
		if len(f.commands) > maxCommands || len(f.ids) > maxCommands {
			return errors.Errorf("more than %d commands in a frame", maxCommands)
		}
		number, wire, n := protowire.ConsumeTag(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		data = data[n:]
		if wire == protowire.BytesType && (number == fieldRequests || number == fieldRequestIDs) {
			var body []byte
			if body, n = protowire.ConsumeBytes(data); n < 0 {
				return protowire.ParseError(n)
			}
			if err := f.consume(number, body); err != nil {
				return err
			}
		} else if wire == protowire.VarintType && number == fieldRequestIDs {
			var id uint64
			if id, n = protowire.ConsumeVarint(data); n >= 0 {
				f.ids = append(f.ids, id)
			}
		} else {
			n = protowire.ConsumeFieldValue(number, wire, data)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		data = data[n:]
	}
	return nil
}

// countRequests returns how many requests a frame begins with, up to maxCommands.
func countRequests(data []byte) (count int) {
	for ; count < maxCommands; count++ {
		number, _, n := protowire.ConsumeField(data)
		if n < 0 || number != fieldRequests {
			break
		}
		data = data[n:]
	}
	return count
}

// consume takes one request, or a packed list of ids.
func (f *frame) consume(number protowire.Number, body []byte) error {
	if number == fieldRequestIDs {
		f.ids = slices.Grow(f.ids, min(len(body), len(f.commands)))
		for len(body) > 0 && len(f.ids) <= maxCommands {
			id, n := protowire.ConsumeVarint(body)
			if n < 0 {
				return protowire.ParseError(n)
			}
			f.ids = append(f.ids, id)
			body = body[n:]
		}
		return nil
	}
	f.commands = append(f.commands, incoming{})
	c := &f.commands[len(f.commands)-1]
	if f.consumeFrequent(c, body) {
		return nil
	}
	*c = incoming{other: new(tikvpb.BatchCommandsRequest_Request)}
	return c.other.Unmarshal(body)
}

// consumeFrequent decodes a request that holds one single, prewrite or commit, and nothing else.
// false means that the generated code must look at it.
func (f *frame) consumeFrequent(c *incoming, body []byte) bool {
	number, wire, n := protowire.ConsumeTag(body)
	if n < 0 || wire != protowire.BytesType {
		return false
	}
	body = body[n:]
	fields, n := protowire.ConsumeBytes(body)
	if n != len(body) {
		return false
	}
	switch number {
	case fieldTxnGet:
		c.kind = singleTxnGet
	case fieldPrewrite, fieldCommit:
		c.other = f.consumeChange(number, fields)
		return c.other != nil
	case fieldRawGet:
		c.kind = singleGet
	case fieldRawPut:
		c.kind = singlePut
	case fieldRawDelete:
		c.kind, c.single.entry.Delete = singleDelete, true
	default:
		return false
	}
	return f.consumeFields(c, fields)
}

// consumeFields decodes the fields of a single: each at most once, none that is
// unknown, none that makes it more than a plain one.
func (f *frame) consumeFields(c *incoming, data []byte) bool {
	cf := protowire.Number(3)
	if c.kind == singlePut {
		cf = 4
	}
	for last := protowire.Number(0); len(data) > 0; {
		number, wire, n := protowire.ConsumeTag(data)
		if n < 0 || number <= last {
			return false
		}
		data, last = data[n:], number
		if wire == protowire.VarintType {
			value, n := protowire.ConsumeVarint(data)
			if n < 0 || !c.consumeNumber(number, value) {
				return false
			}
			data = data[n:]
			continue
		}
		if wire != protowire.BytesType {
			return false
		}
		value, n := protowire.ConsumeBytes(data)
		if n < 0 {
			return false
		}
		data = data[n:]
		switch {
		case number == fieldContext:
			if !f.consumeContext(value) {
				return false
			}
			c.context = f.context
		case number == 2:
			c.single.entry.Key = value
		case c.kind == singleTxnGet:
			return false
		case number == cf:
			c.single.cf = string(value)
		case number == 3: // of a put
			c.single.entry.Value = value
		default:
			return false
		}
	}
	return true
}

// consumeNumber takes a numeric field of a single, or returns false.
func (c *incoming) consumeNumber(field protowire.Number, value uint64) bool {
	switch {
	case c.kind == singlePut && field == 5:
		c.single.entry.TTL = value
	case c.kind == singlePut && field == 6, c.kind == singleDelete && field == 4:
		c.forCAS = value != 0
	case c.kind == singleTxnGet && field == 3:
		c.single.at = value
	case c.kind == singleTxnGet && field == 4:
		c.commits = value != 0
	default:
		return false
	}
	return true
}

// consumeContext decodes a context, or takes that of the command before if the bytes are the same.
func (f *frame) consumeContext(data []byte) bool {
	if f.context != nil && bytes.Equal(data, f.lastContext) {
		return true
	}
	context, err := decodeContext(data)
	if err != nil {
		return false
	}
	f.lastContext, f.context = data, context
	return true
}
