package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// Explanation says why a region, a store or a scheduler is as it is.
type Explanation struct {
	State     []string    `json:"state"`     // the facts, in sentences
	Operators []*Operator `json:"operators"` // the running ones, then the latest that have ended
	Verdicts  []Verdict   `json:"verdicts"`  // by author
	Now       time.Time   `json:"now"`       // on the scheduler's clock
}

// Verdict is what the checker or a scheduler recorded when it decided.
type Verdict struct {
	By     string    `json:"by"`
	At     time.Time `json:"at"`
	Region uint64    `json:"region_id,omitempty"`
	Store  uint64    `json:"store_id,omitempty"`
	Text   string    `json:"text"`
}

// Explain explains a "region" or "store" with an id, or a "scheduler" with a name or "all".
func (c *Client) Explain(ctx context.Context, kind, which string) (*Explanation, json.RawMessage, error) {
	return call[Explanation](ctx, c, http.MethodGet, "flotilla/explain/"+kind+"/"+url.PathEscape(which), nil)
}
