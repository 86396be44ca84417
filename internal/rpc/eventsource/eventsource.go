// Package eventsource keeps clients of server-sent events reconnecting after temporary failures.
//
// The HTML standard lets an EventSource reconnect when a stream ends, but never after a status other
// than 200. A server therefore reports a temporary failure to such a client as a stream with one
// event, named "error". A permanent failure keeps its status, so that the client stops.
package eventsource

import (
	"bytes"
	"encoding/json"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
)

const mediaType = "text/event-stream"

// Accepts reports whether a request asks for events by name, as an EventSource does. Clients that
// accept anything, such as curl, expect a failure in the status.
func Accepts(r *http.Request) bool {
	for item := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		if name, parameters, _ := mime.ParseMediaType(item); name == mediaType {
			weight, err := strconv.ParseFloat(parameters["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}

// Preamble returns the lines with which the first event of a stream begins. They set the pause before
// a reconnection to one second, and repeat the client's last id. By the letter of the standard, a
// first event without an id erases that id, and the next stream would skip changes.
func Preamble(r *http.Request) string {
	lines := "retry: 1000\n"
	if id := r.Header.Get("Last-Event-ID"); id != "" { // a header has no line ends
		lines += "id: " + id + "\n"
	}
	return lines
}

// Handler turns status 503 at a path into an error event, if the request accepts events. The JSON
// of the response becomes the event's data.
func Handler(path string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path || r.Method != http.MethodGet || !Accepts(r) {
			next.ServeHTTP(w, r)
			return
		}

		held := &response{ResponseWriter: w}
		next.ServeHTTP(held, r)
		if !held.unavailable {
			return
		}

		var data bytes.Buffer
		if json.Compact(&data, held.body.Bytes()) != nil {
			data.WriteString(`{"error":"the server is unavailable"}`)
		}
		w.Header().Del("Content-Length")
		w.Header().Set("Content-Type", mediaType)
		w.Header().Set("Cache-Control", "no-store")
		_, _ = fmt.Fprintf(w, "%sevent: error\ndata: %s\n\n", Preamble(r), &data) // or the client has gone
	})
}

// response holds back a response with status 503, and passes on any other.
type response struct {
	http.ResponseWriter
	unavailable bool
	body        bytes.Buffer
}

func (w *response) WriteHeader(status int) {
	w.unavailable = status == http.StatusServiceUnavailable
	if !w.unavailable {
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *response) Write(p []byte) (int, error) {
	if w.unavailable {
		return w.body.Write(p)
	}
	return w.ResponseWriter.Write(p)
}

func (w *response) FlushError() error {
	if w.unavailable {
		return nil
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}

func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }
