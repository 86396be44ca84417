package server

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
)

// ErrDiskTooFull is the cause with which StatusOptions.Compact reports a lack of space.
var ErrDiskTooFull = errors.New("its disk has no room for the output of a compaction")

// Compacted is the response to POST /stores/{id}/compact: the size of the engine's files.
type Compacted struct {
	BytesBefore uint64 `json:"bytes_before"`
	BytesAfter  uint64 `json:"bytes_after"`
}

// compact answers when the store that the path names has compacted its deleted rows.
func compact(o StatusOptions) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		if err != nil {
			refuse(w, http.StatusBadRequest, "the path names no store")
			return
		}
		switch done, err := o.Compact(r.Context(), id); {
		case errors.Is(err, ErrDiskTooFull):
			refuse(w, http.StatusInsufficientStorage, err.Error())
		case err != nil:
			refuse(w, http.StatusConflict, err.Error())
		default:
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(done) // the caller has gone
		}
	}
}
