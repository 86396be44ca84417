package apply

import (
	"encoding/binary"
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The encoding of log entries; see FORMAT.md.
const (
	entryVersion = 1

	kindWrites = 1
	kindAdmin  = 2

	opPut         = 1
	opDelete      = 2
	opDeleteRange = 3
)

// EntryOverhead bounds the bytes that an entry adds to the commands in it.
const EntryOverhead = 2 + 2*binary.MaxVarintLen32

// BadEntry reports an unreadable log entry: it is damaged, or a newer version wrote it.
type BadEntry struct{ What string }

func (e *BadEntry) Error() string { return "log entry: " + e.What }

// CommandSize returns the encoded size of a write in an entry.
func CommandSize(version uint64, ops []engine.Op, ranges []engine.Range) int {
	body := commandBodySize(version, ops, ranges)
	return uvarintLen(uint64(body)) + body
}

func commandBodySize(version uint64, ops []engine.Op, ranges []engine.Range) int {
	n := uvarintLen(version)
	for i := range ops {
		n += 1 + bytesLen(ops[i].Key)
		if !ops[i].Delete {
			n += bytesLen(ops[i].Value)
		}
	}
	for i := range ranges {
		n += 1 + bytesLen(ranges[i].From) + bytesLen(ranges[i].To)
	}
	return n
}

// appendCommand appends one client's write, made for the given epoch version of
// the region: first the operations, then the ranges to delete.
func appendCommand(dst []byte, version uint64, ops []engine.Op, ranges []engine.Range) []byte {
	dst = binary.AppendUvarint(dst, uint64(commandBodySize(version, ops, ranges)))
	dst = binary.AppendUvarint(dst, version)
	for i := range ops {
		if op := &ops[i]; op.Delete {
			dst = append(dst, opDelete<<4|byte(op.CF))
			dst = appendBytes(dst, op.Key)
		} else {
			dst = append(dst, opPut<<4|byte(op.CF))
			dst = appendBytes(dst, op.Key)
			dst = appendBytes(dst, op.Value)
		}
	}
	for i := range ranges {
		dst = append(dst, opDeleteRange<<4|byte(ranges[i].CF))
		dst = appendBytes(dst, ranges[i].From)
		dst = appendBytes(dst, ranges[i].To)
	}
	return dst
}

// AppendWrite appends an entry of one client's write. Other writes may join it: see AppendJoined.
func AppendWrite(dst []byte, version uint64, ops []engine.Op, ranges []engine.Range) []byte {
	return appendCommand(AppendWrites(dst, 1, len(ops)+len(ranges)), version, ops, ranges)
}

// AppendJoined appends the command in write, an entry from AppendWrite with ops
// operations, to a larger entry.
func AppendJoined(dst, write []byte, ops int) []byte {
	return append(dst, write[2+uvarintLen(1)+uvarintLen(uint64(ops)):]...)
}

// AppendWrites appends the header of an entry with the given total numbers of commands
// and operations. The commands follow.
func AppendWrites(dst []byte, commands, ops int) []byte {
	dst = append(dst, entryVersion, kindWrites)
	dst = binary.AppendUvarint(dst, uint64(commands))
	return binary.AppendUvarint(dst, uint64(ops))
}

// EncodeAdmin makes an entry of one administrative command, made for the given
// epoch of the region.
func EncodeAdmin(epoch region.Epoch, r *raft_cmdpb.AdminRequest) ([]byte, error) {
	body, err := r.Marshal()
	if err != nil {
		return nil, err
	}
	data := []byte{entryVersion, kindAdmin}
	data = binary.AppendUvarint(data, epoch.ConfVer)
	data = binary.AppendUvarint(data, epoch.Version)
	return append(data, body...), nil
}

// admin is an administrative command and the epoch it was made for.
type admin struct {
	epoch   region.Epoch
	request *raft_cmdpb.AdminRequest
}

func decodeAdmin(data []byte) (*admin, error) {
	rest := reader{data: data}
	a := &admin{request: &raft_cmdpb.AdminRequest{}}
	a.epoch.ConfVer, a.epoch.Version = rest.uvarint(), rest.uvarint()
	if rest.bad {
		return nil, &BadEntry{"malformed epoch in an administrative command"}
	}
	if err := a.request.Unmarshal(rest.data); err != nil {
		return nil, &BadEntry{"administrative command: " + err.Error()}
	}
	return a, nil
}

// Splits reports whether a log entry is a split command.
func Splits(e *eraftpb.Entry) bool {
	if e.GetEntryType() != eraftpb.EntryType_EntryNormal || len(e.Data) < 2 || e.Data[1] != kindAdmin {
		return false
	}
	head, err := decodeEntry(e.Data)
	return err == nil && head.admin.request.CmdType == raft_cmdpb.AdminCmdType_BatchSplit
}

// OnlyWrites reports whether an entry of a log changes nothing but rows.
func OnlyWrites(e *eraftpb.Entry) bool {
	return e.GetEntryType() == eraftpb.EntryType_EntryNormal && (len(e.Data) == 0 || len(e.Data) > 1 && e.Data[1] == kindWrites)
}

// entry is a decoded entry header; writes are read from it one command after another.
type entry struct {
	admin    *admin // nil for writes
	commands int
	ops      int
	rest     reader
}

func decodeEntry(data []byte) (entry, error) {
	if len(data) < 2 {
		return entry{}, &BadEntry{"shorter than its header"}
	}
	if data[0] != entryVersion {
		return entry{}, &BadEntry{fmt.Sprintf("version %d is not known to this release", data[0])}
	}
	switch data[1] {
	case kindAdmin:
		admin, err := decodeAdmin(data[2:])
		return entry{admin: admin}, err
	case kindWrites:
		e := entry{rest: reader{data: data[2:]}}
		e.commands, e.ops = e.rest.count(), e.rest.count()
		if e.rest.bad {
			return entry{}, &BadEntry{"malformed counts in the header"}
		}
		return e, nil
	}
	return entry{}, &BadEntry{fmt.Sprintf("kind %d is not known to this release", data[1])}
}

// command is one client's write inside an entry. Its slices alias the entry.
type command struct {
	version uint64
	rest    reader
}

func (e *entry) next() (command, error) {
	body := e.rest.bytes()
	c := command{rest: reader{data: body}}
	c.version = c.rest.uvarint()
	if e.rest.bad || c.rest.bad {
		return command{}, &BadEntry{"malformed command header"}
	}
	return c, nil
}

// end checks that nothing follows the last command.
func (e *entry) end() error {
	if len(e.rest.data) > 0 {
		return &BadEntry{"bytes after the last command"}
	}
	return nil
}

// operation is a put, a delete or the deletion of a range.
type operation struct {
	kind     byte
	cf       engine.CF
	key, arg []byte // arg: the value of a put, the end of a range
}

func (c *command) next() (op operation, ok bool, err error) {
	if len(c.rest.data) == 0 {
		return operation{}, false, nil
	}
	tag := c.rest.byte()
	op = operation{kind: tag >> 4, cf: engine.CF(tag & 0x0f), key: c.rest.bytes()}
	switch op.kind {
	case opPut, opDeleteRange:
		op.arg = c.rest.bytes()
	case opDelete:
	default:
		return operation{}, false, &BadEntry{fmt.Sprintf("operation %d is not known to this release", op.kind)}
	}
	if c.rest.bad {
		return operation{}, false, &BadEntry{"an operation is cut short"}
	}
	if !op.cf.Valid() || op.cf == engine.Local {
		return operation{}, false, &BadEntry{fmt.Sprintf("column family %d is not allowed in commands", op.cf)}
	}
	return op, true, nil
}

// reader decodes a byte slice. After the first error, bad is set and all methods return zero.
type reader struct {
	data []byte
	bad  bool
}

func (r *reader) fail() { r.data, r.bad = nil, true }

func (r *reader) byte() byte {
	if len(r.data) == 0 {
		r.fail()
		return 0
	}
	b := r.data[0]
	r.data = r.data[1:]
	return b
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.data)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.data = r.data[n:]
	return v
}

// count reads the number of following items, each at least one byte long.
func (r *reader) count() int {
	v := r.uvarint()
	if v > uint64(len(r.data)) {
		r.fail()
		return 0
	}
	return int(v)
}

func (r *reader) bytes() []byte {
	n := r.count()
	b := r.data[:n:n]
	r.data = r.data[n:]
	return b
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func bytesLen(b []byte) int { return uvarintLen(uint64(len(b))) + len(b) }

func uvarintLen(v uint64) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}
