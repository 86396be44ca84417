package admin

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
)

// TxnKey is a key as a transaction names it. It is hexadecimal in JSON.
type TxnKey []byte

// MarshalText implements encoding.TextMarshaler.
func (k TxnKey) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, k), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *TxnKey) UnmarshalText(text []byte) (err error) {
	*k, err = hex.AppendDecode(nil, text)
	return err
}

// EndRequest forces the end of a transaction.
type EndRequest struct {
	DryRun  bool   `json:"dry_run,omitempty"` // only return the plan
	Consent string `json:"consent,omitempty"` // of the plan; a broken async commit needs it
}

// Ending is the plan or the result of a forced end. The type of that name in kv/client documents
// its fields.
type Ending struct {
	Start   Moment       `json:"start"`
	Parts   []EndingPart `json:"parts"`
	Omitted int          `json:"omitted_locks,omitempty"`
	Consent string       `json:"consent,omitempty"`
}

// EndingPart describes the end of the locks that name one primary key.
type EndingPart struct {
	Primary   TxnKey   `json:"primary"`
	Found     string   `json:"found"`
	Commit    uint64   `json:"commit_ts,string,omitempty"` // absent for a rollback
	Locks     int      `json:"locks"`
	Keys      []TxnKey `json:"keys"`
	Committed []TxnKey `json:"committed_keys,omitempty"`
	Lost      []TxnKey `json:"lost_keys,omitempty"`
}

// EndTransaction forces the end of the transaction that started at start. The status is 404 if it
// holds no locks, and 409 if it is broken and the request lacks the consent of the present plan.
func (c *Client) EndTransaction(ctx context.Context, start uint64, req EndRequest) (*Ending, json.RawMessage, error) {
	return call[Ending](ctx, c, http.MethodPost, fmt.Sprintf("flotilla/transactions/%d/end", start), req)
}
