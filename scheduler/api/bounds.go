package api

import (
	"bytes"
	"encoding/hex"
	"net/http"
	"strings"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// A route passes the keys of its request through Mask.Widen, and shows bounds only with showBounds.
// A user then sees every region, but those of a foreign keyspace have the bounds of that keyspace.

// mask returns what must be hidden from the caller of a request.
func (h *handler) mask(r *http.Request) *keyspace.Mask {
	if h.Access == nil {
		return nil
	}
	return h.Access.Port.Mask(r.Context())
}

// scan is Cluster.Scan for a range that a request names.
func (h *handler) scan(r *http.Request, c *cluster.Cluster, start, end []byte, limit int) []*cluster.Region {
	if len(end) > 0 && bytes.Compare(start, end) >= 0 {
		return nil
	}
	start, end = h.mask(r).Widen(start, end)
	return c.View().Scan(start, end, limit)
}

// showBounds returns the bounds of a range in hexadecimal, as far as the caller may know them.
func showBounds(mask *keyspace.Mask, start, end []byte) (_, _ string) {
	start, end = mask.Widen(start, end)
	return strings.ToUpper(hex.EncodeToString(start)), strings.ToUpper(hex.EncodeToString(end))
}
