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

	opPut             = 1
	opDelete          = 2
	opDeleteRange     = 3
	opDeleteUnchanged = 4
	opFloor           = 5
	opResetTime       = 6

	// These operations have no column family.
	floorTag     = opFloor << 4
	resetTimeTag = opResetTime << 4
)

// EntryOverhead bounds the bytes that an entry adds to the commands in it.
const EntryOverhead = 2 + 2*binary.MaxVarintLen32

// BadEntry reports an unreadable log entry: it is damaged, or a newer version wrote it.
type BadEntry struct{ What string }

func (e *BadEntry) Error() string { return "log entry: " + e.What }

// Command is one client's write. Apply performs its parts in the order of the fields.
type Command struct {
	Version   uint64      // of the region's epoch, for which the write was made
	Floor     uint64      // raises the region's floor; 0: none
	ResetTime uint64      // raises the region's reset time; 0: none
	Unchanged []engine.Op // rows to delete if their values still begin with Value
	Ops       []engine.Op
	Ranges    []engine.Range // to delete
}

// Len returns the number of operations in the command.
func (c *Command) Len() int {
	return int(min(c.Floor, 1)+min(c.ResetTime, 1)) + len(c.Unchanged) + len(c.Ops) + len(c.Ranges)
}

// Size returns the encoded size of the command in an entry.
func (c *Command) Size() int {
	body := c.bodySize()
	return uvarintLen(uint64(body)) + body
}

func (c *Command) bodySize() int {
	n := uvarintLen(c.Version)
	if c.Floor != 0 {
		n += 1 + uvarintLen(c.Floor)
	}
	if c.ResetTime != 0 {
		n += 1 + uvarintLen(c.ResetTime)
	}
	for i := range c.Unchanged {
		n += 1 + bytesLen(c.Unchanged[i].Key) + bytesLen(c.Unchanged[i].Value)
	}
	for i := range c.Ops {
		n += 1 + bytesLen(c.Ops[i].Key)
		if !c.Ops[i].Delete {
			n += bytesLen(c.Ops[i].Value)
		}
	}
	for i := range c.Ranges {
		n += 1 + bytesLen(c.Ranges[i].From) + bytesLen(c.Ranges[i].To)
	}
	return n
}

// AppendWrite appends an entry of one command. Other commands may join it: see AppendJoined.
func AppendWrite(dst []byte, c *Command) []byte {
	dst = AppendWrites(dst, 1, c.Len())
	dst = binary.AppendUvarint(dst, uint64(c.bodySize()))
	dst = binary.AppendUvarint(dst, c.Version)
	if c.Floor != 0 {
		dst = binary.AppendUvarint(append(dst, floorTag), c.Floor)
	}
	if c.ResetTime != 0 {
		dst = binary.AppendUvarint(append(dst, resetTimeTag), c.ResetTime)
	}
	for _, op := range c.Unchanged {
		dst = appendBytes(appendOp(dst, opDeleteUnchanged, op.CF, op.Key), op.Value)
	}
	for i := range c.Ops {
		if op := &c.Ops[i]; op.Delete {
			dst = appendOp(dst, opDelete, op.CF, op.Key)
		} else {
			dst = appendBytes(appendOp(dst, opPut, op.CF, op.Key), op.Value)
		}
	}
	for _, r := range c.Ranges {
		dst = appendBytes(appendOp(dst, opDeleteRange, r.CF, r.From), r.To)
	}
	return dst
}

func appendOp(dst []byte, kind byte, cf engine.CF, key []byte) []byte {
	return appendBytes(append(dst, kind<<4|byte(cf)), key)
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

// adminIn returns the administrative command in a normal entry of a log, or nil.
func adminIn(e *eraftpb.Entry) *raft_cmdpb.AdminRequest {
	if e.GetEntryType() != eraftpb.EntryType_EntryNormal || len(e.Data) < 2 || e.Data[1] != kindAdmin {
		return nil
	}
	head, err := decodeEntry(e.Data)
	if err != nil {
		return nil
	}
	return head.admin.request
}

// Splits reports whether a log entry is a split command.
func Splits(e *eraftpb.Entry) bool {
	return adminIn(e).GetCmdType() == raft_cmdpb.AdminCmdType_BatchSplit
}

// InvolvesOtherRegion reports whether a log entry is a split, or begins or commits a merge.
func InvolvesOtherRegion(e *eraftpb.Entry) bool {
	return Splits(e) || MergeSource(e) != 0 || adminIn(e).GetCmdType() == raft_cmdpb.AdminCmdType_PrepareMerge
}

// MergeSource returns the region that a log entry takes over, or 0 if the entry is no CommitMerge.
func MergeSource(e *eraftpb.Entry) uint64 {
	return adminIn(e).GetCommitMerge().GetSourceState().GetRegion().GetId()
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

// operation is one step of a command.
type operation struct {
	kind     byte
	cf       engine.CF
	key, arg []byte // arg: the value of a put, the end of a range, the prefix of an unchanged value
	time     uint64 // a floor or a reset time
}

func (c *command) next() (op operation, ok bool, err error) {
	if len(c.rest.data) == 0 {
		return operation{}, false, nil
	}
	tag := c.rest.byte()
	op = operation{kind: tag >> 4, cf: engine.CF(tag & 0x0f)}
	switch op.kind {
	case opPut, opDeleteRange, opDeleteUnchanged:
		op.key = c.rest.bytes()
		op.arg = c.rest.bytes()
	case opDelete:
		op.key = c.rest.bytes()
	case opFloor, opResetTime:
		op.time = c.rest.uvarint()
	default:
		return operation{}, false, &BadEntry{fmt.Sprintf("operation %d is not known to this release", op.kind)}
	}
	if c.rest.bad {
		return operation{}, false, &BadEntry{"an operation is cut short"}
	}
	if tag != floorTag && tag != resetTimeTag && (op.kind == opFloor || op.kind == opResetTime || !op.cf.Valid() || op.cf == engine.Local) {
		return operation{}, false, &BadEntry{fmt.Sprintf("column family %d is not allowed in commands", op.cf)}
	}
	return op, true, nil
}
