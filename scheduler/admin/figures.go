package admin

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Figures is the present load of the cluster and of its stores.
type Figures struct {
	Now       time.Time      `json:"now"`
	ClusterID uint64         `json:"cluster_id,string"`
	Kind      string         `json:"kind"` // raw, transactional or undecided
	Regions   int            `json:"regions"`
	Total     *Load          `json:"total"`  // of the stores that respond; nil if none does
	Stores    []StoreFigures `json:"stores"` // by id, without removed ones
}

// Load is what stores serve per second, and how long requests take.
type Load struct {
	Requests     float64 `json:"requests"`
	Errors       float64 `json:"errors"`
	ReadBytes    float64 `json:"read_bytes"`
	WrittenBytes float64 `json:"written_bytes"`

	// The percentiles are nil without requests, and for a store of an older release.
	P50Seconds *float64 `json:"p50_seconds"`
	P99Seconds *float64 `json:"p99_seconds"`
}

// StoreFigures is the state and the load of one store.
type StoreFigures struct {
	ID       uint64            `json:"id,string"`
	Address  string            `json:"address"`
	Release  string            `json:"release"`
	Labels   map[string]string `json:"labels"`
	State    string            `json:"state"` // up, silent, disconnected, stopping or unknown
	Leaving  bool              `json:"leaving"`
	Staged   bool              `json:"staged"`
	Evicted  bool              `json:"evicted"` // it must not lead
	DiskFull bool              `json:"disk_full"`

	DiskStalled bool `json:"disk_stalled"`
	LinkBroken  bool `json:"link_broken"` // to or from another store, or to the scheduler

	// The disk, in bytes.
	Capacity  uint64 `json:"capacity"`
	Available uint64 `json:"available"`
	Used      uint64 `json:"used"`

	Leaders int `json:"leaders"`
	Regions int `json:"regions"`

	// A store that does not respond keeps its last load. Both are nil if it has never reported one.
	Load       *Load    `json:"load"`
	AgeSeconds *float64 `json:"age_seconds"`

	Note string `json:"note,omitempty"` // why the load is old, incomplete or missing
}

// History is the load of the last hour. Each list has a value for every step, oldest first, and nil
// for a step without data.
type History struct {
	Start        int64      `json:"start"` // when the first step begins, in Unix seconds
	Step         int64      `json:"step"`  // in seconds
	Requests     []*float64 `json:"requests"`
	Errors       []*float64 `json:"errors"`
	ReadBytes    []*float64 `json:"read_bytes"`
	WrittenBytes []*float64 `json:"written_bytes"`
	P50Seconds   []*float64 `json:"p50_seconds"`
	P99Seconds   []*float64 `json:"p99_seconds"`
}

// Heat is the traffic of key ranges over time.
type Heat struct {
	Start int64     `json:"start"` // when the first column begins, in Unix seconds
	Step  int64     `json:"step"`  // in seconds
	Rows  []HeatRow `json:"rows"`  // in key order
	End   string    `json:"end"`   // of the last row, like HeatRow.Start; empty at the end of all keys

	// Unused counts the regions that are left out, because they are empty and idle.
	Unused int `json:"unused_regions,omitempty"`

	// Columns has a list for every step, oldest first, and nil for a step without data. The list has
	// a rate per second for every row, which is the sum over the row's regions.
	Columns [][]float64 `json:"columns"`
}

// HeatRow is a range of the present regions.
type HeatRow struct {
	Start   string `json:"start"`         // a region key in hexadecimal
	Cut     bool   `json:"cut,omitempty"` // Start has only the first 256 bytes
	Region  uint64 `json:"region,string"` // the first one; 0 if no region is known at Start
	Regions int    `json:"regions"`
}

// HeatQuery selects a heat map. The zero value selects all requests of the last hour.
type HeatQuery struct {
	Measure string // requests or bytes
	Traffic string // all, read or write
	Minutes int

	// Start and End select the regions that overlap a range of region keys.
	Start, End []byte

	// First and Regions instead select so many regions, beginning with the one that has this id.
	First   uint64
	Regions int
}

// Figures returns the present load of the cluster and of its stores.
func (c *Client) Figures(ctx context.Context) (*Figures, json.RawMessage, error) {
	return call[Figures](ctx, c, http.MethodGet, "flotilla/figures", nil)
}

// History returns the load of a store in the last hour, or that of the cluster if store is 0.
func (c *Client) History(ctx context.Context, store uint64) (*History, json.RawMessage, error) {
	path := "flotilla/history"
	if store != 0 {
		path += fmt.Sprintf("?store=%d", store)
	}
	return call[History](ctx, c, http.MethodGet, path, nil)
}

// Heat returns the traffic of key ranges over time.
func (c *Client) Heat(ctx context.Context, q HeatQuery) (*Heat, json.RawMessage, error) {
	query := url.Values{"measure": {q.Measure}, "traffic": {q.Traffic}, "start": {hex.EncodeToString(q.Start)}, "end": {hex.EncodeToString(q.End)}}
	if q.Minutes != 0 {
		query.Set("minutes", strconv.Itoa(q.Minutes))
	}
	if q.First != 0 {
		query.Set("first", strconv.FormatUint(q.First, 10))
	}
	if q.Regions != 0 {
		query.Set("regions", strconv.Itoa(q.Regions))
	}
	return call[Heat](ctx, c, http.MethodGet, "flotilla/heat?"+query.Encode(), nil)
}
