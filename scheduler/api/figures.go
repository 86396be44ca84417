package api

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/figures"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
)

// withFigures returns a route that responds with the result of do, or with 503 if this member does
// not lead.
func (h *handler) withFigures(do func(*http.Request, *figures.Collector, *cluster.Cluster) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		collector, c := optional(h.Figures), h.Cluster()
		if collector == nil || c == nil {
			refuse(w, errNotLeading)
			return
		}
		shown, err := do(r, collector, c)
		if err != nil {
			fail(w, err)
			return
		}
		replyCompact(w, shown)
	}
}

func showFigures(r *http.Request, f *figures.Collector, _ *cluster.Cluster) (any, error) {
	return f.Figures(r.Context()), nil
}

func showHistory(r *http.Request, f *figures.Collector, c *cluster.Cluster) (any, error) {
	store, err := optionalID(r, "store")
	if err == nil && store != 0 {
		err = checkStore(c.View(), store)
	}
	if err != nil {
		return nil, err
	}
	return f.History(store), nil
}

// heatMeasures is indexed by ?measure= and ?traffic=.
var heatMeasures = map[string]map[string][]heat.Measure{
	"requests": {"all": {heat.Reads, heat.Writes}, "read": {heat.Reads}, "write": {heat.Writes}},
	"bytes":    {"all": {heat.ReadBytes, heat.WrittenBytes}, "read": {heat.ReadBytes}, "write": {heat.WrittenBytes}},
}

func (h *handler) showHeat(r *http.Request, f *figures.Collector, c *cluster.Cluster) (any, error) {
	measure, traffic := cmp.Or(r.URL.Query().Get("measure"), "requests"), cmp.Or(r.URL.Query().Get("traffic"), "all")
	unused := cmp.Or(r.URL.Query().Get("unused"), "show")
	minutes, err := queryNumber(r, "minutes", 60)
	switch {
	case err != nil:
		return nil, err
	case unused != "show" && unused != "skip":
		return nil, badRequest("unused %q is not show or skip", unused)
	case minutes < 1 || minutes > 60:
		return nil, badRequest("minutes is %d, and must be from 1 to 60", minutes)
	case heatMeasures[measure] == nil:
		return nil, badRequest("measure %q is not one of %s", measure, namesOf(heatMeasures))
	case heatMeasures[measure][traffic] == nil:
		return nil, badRequest("traffic %q is not one of %s", traffic, namesOf(heatMeasures[measure]))
	}
	q, err := heatRange(r, c, h.mask(r))
	if err != nil {
		return nil, err
	}
	q.Measures, q.SkipUnused = heatMeasures[measure][traffic], unused == "skip"
	return f.Heat(q, time.Duration(minutes)*time.Minute), nil
}

// heatRange returns a query for the regions that a request selects.
func heatRange(r *http.Request, c *cluster.Cluster, mask *keyspace.Mask) (q heat.Query, _ error) {
	keys, err := hexKeys(r.URL.Query().Get("start"), r.URL.Query().Get("end"))
	if err != nil {
		return q, err
	}
	if q.Start, q.End = keys[0], keys[1]; len(q.End) > 0 && bytes.Compare(q.Start, q.End) >= 0 {
		return q, badRequest("start must be less than end")
	}
	q.Start, q.End = mask.Widen(q.Start, q.End)
	q.Mask = mask

	if q.Regions, err = queryNumber(r, "regions", 0); err != nil {
		return q, err
	}
	if q.Regions < 0 {
		return q, badRequest("regions is %d, and must not be negative", q.Regions)
	}
	first, err := optionalID(r, "first")
	if err != nil || first == 0 {
		return q, err
	}
	if len(q.Start)+len(q.End) > 0 {
		return q, badRequest("give either first, or start and end")
	}
	region := c.Region(first)
	if region == nil {
		return q, &absent{"region " + strconv.FormatUint(first, 10)}
	}
	q.Start = region.Meta.StartKey
	return q, nil
}

// optionalID returns an id of the query, or 0 if the query has none.
func optionalID(r *http.Request, name string) (uint64, error) {
	text := r.URL.Query().Get(name)
	id, err := strconv.ParseUint(text, 10, 64)
	if text != "" && (err != nil || id == 0) {
		return 0, badRequest("%s %q is not an id", name, text)
	}
	return id, nil
}
