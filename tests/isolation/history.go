package isolation

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"
)

// A History lists transactions. Those of one client are in the order in which it ran them.
// Findings call the first transaction T1.
type History []Txn

// A Txn is one transaction as its client saw it.
type Txn struct {
	Client  int     `json:"client"`
	Label   string  `json:"label,omitempty"` // for the workload; the checks ignore it
	Outcome Outcome `json:"outcome"`
	Error   string  `json:"error,omitempty"` // for the reader; the checks ignore it

	Start  uint64 `json:"start"`            // 0 if it has taken no timestamp
	Commit uint64 `json:"commit,omitempty"` // 0 unless the transaction is known to have committed writes
	Past   bool   `json:"past,omitempty"`   // the client chose Start, to read at an earlier time

	// Latest marks a single get without a timestamp, which is ordered only among the uses of its key.
	Latest bool `json:"latest,omitempty"`

	WriteOnly bool `json:"write_only,omitempty"` // its commit has asked for Start

	Replica bool `json:"replica,omitempty"` // it asked for a follower or the nearest replica; the checks ignore it

	// A pessimistic transaction locks its keys some time after its start, so it may overwrite later
	// commits, and its locking reads return them. A serializable one protects the key of every get,
	// and every key that a range has covered, including the absent ones.
	Pessimistic  bool `json:"pessimistic,omitempty"`
	Serializable bool `json:"serializable,omitempty"`

	// Began is a real time before the client asked for Start, and Ended one after it learned
	// the outcome. All clients use one clock. Ended has no meaning for an unknown outcome.
	Began time.Duration `json:"began"`
	Ended time.Duration `json:"ended"`

	Ops []Op `json:"ops"`
}

// Outcome is what a client knows of the end of its transaction.
type Outcome string

// The outcomes. The reads of a failed transaction must be correct too.
const (
	Committed Outcome = "committed"
	Failed    Outcome = "failed"
	Unknown   Outcome = "unknown"
)

// Kind is the kind of an operation.
type Kind string

// The kinds. Append is a put of a list, whose elements are separated by commas. Its value
// is the whole list, and the last element is the new one. No other kind may write that key.
const (
	Get    Kind = "get"
	Put    Kind = "put"
	Append Kind = "append"
	Delete Kind = "delete"
	Range  Kind = "range"
)

// An Op is one completed operation. An empty Value means that the key does not exist. No
// value may be written to a key twice, and no element appended twice.
type Op struct {
	Kind  Kind  `json:"op"`
	Key   Bytes `json:"key"`
	Value Bytes `json:"value,omitempty"`

	// ForUpdate marks a get as a locking read, which protects its key: if the transaction commits
	// writes, the value is still the newest one then.
	ForUpdate bool `json:"for_update,omitempty"`

	// A range covers [Key, To). An empty To means no upper bound, and a Limit of 0 no limit.
	To      Bytes  `json:"to,omitempty"`
	Limit   int    `json:"limit,omitempty"`
	Reverse bool   `json:"reverse,omitempty"`
	Pairs   []Pair `json:"pairs,omitempty"`
}

func (o *Op) writes() bool { return o.Kind == Put || o.Kind == Append || o.Kind == Delete }

func (t *Txn) writes() bool {
	return slices.ContainsFunc(t.Ops, func(op Op) bool { return op.writes() })
}

// fresh reports whether the transaction has got a new timestamp as its start.
func (t *Txn) fresh() bool { return !t.Past && !t.Latest && (!t.WriteOnly || t.Start != 0) }

// A Pair is a key and its value.
type Pair struct {
	Key   Bytes `json:"k"`
	Value Bytes `json:"v"`
}

// Bytes is a key or a value. Its text has Go's escapes, so that any bytes survive JSON.
type Bytes string

// MarshalText implements encoding.TextMarshaler.
func (b Bytes) MarshalText() ([]byte, error) {
	quoted := strconv.AppendQuote(nil, string(b))
	return quoted[1 : len(quoted)-1], nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *Bytes) UnmarshalText(text []byte) error {
	s, err := strconv.Unquote(`"` + string(text) + `"`)
	*b = Bytes(s)
	return err
}

// Write writes the history as JSON, one transaction a line.
func (h History) Write(w io.Writer) error {
	buffer := bufio.NewWriter(w)
	out := json.NewEncoder(buffer)
	for i := range h {
		if err := out.Encode(&h[i]); err != nil {
			return err
		}
	}
	return buffer.Flush()
}

// Read reads what [History.Write] wrote.
func Read(r io.Reader) (h History, err error) {
	in := json.NewDecoder(r)
	in.DisallowUnknownFields()
	for {
		var t Txn
		if err = in.Decode(&t); errors.Is(err, io.EOF) {
			return h, nil
		}
		if err == nil {
			err = t.validate()
		}
		if err != nil {
			return nil, fmt.Errorf("transaction %d of the history: %w", len(h)+1, err)
		}
		h = append(h, t)
	}
}

func (t *Txn) validate() error {
	if !slices.Contains([]Outcome{Committed, Failed, Unknown}, t.Outcome) {
		return fmt.Errorf("the outcome is %q, not committed, failed or unknown", t.Outcome)
	}
	for _, op := range t.Ops {
		if !op.writes() && op.Kind != Get && op.Kind != Range {
			return fmt.Errorf("an operation is %q, not get, put, append, delete or range", op.Kind)
		}
		if op.ForUpdate && op.Kind != Get {
			return fmt.Errorf("a %s is marked as a locking read, which only a get can be", op.Kind)
		}
	}
	return nil
}
