package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
)

// An exchange is one request and its response.
type exchange struct {
	*handler
	w         http.ResponseWriter
	r         *http.Request
	who       caller.Identity
	choice    core.SiteChoice
	call      *core.Call // nil until the service has admitted the request
	unread    bool       // the request may have more of its body to come
	streaming bool       // a watch has sent its status
}

// keyspaceHeader lets a program name its keyspace once, among the default headers of its client.
// The gateway does not infer it from the caller's grants, because a new grant would redirect writes.
const keyspaceHeader = "Flotilla-Keyspace"

// pieceSize is how much a client must send or receive within Options.ClientTimeout.
const pieceSize = 256 << 10

// admit waits until the service has memory for the request.
func (x *exchange) admit(bodyBytes int64) (err error) {
	x.call, err = x.service.Begin(x.r.Context(), x.who, int64(len(x.r.RequestURI))+bodyBytes)
	if err == nil {
		x.call.SetDefaultKeyspace(x.r.Header.Get(keyspaceHeader))
		x.call.ChooseSite(x.choice)
	}
	return err
}

func (x *exchange) end() {
	if x.call != nil {
		x.call.End()
	}
}

func (x *exchange) deadline() time.Time { return time.Now().Add(x.ClientTimeout) }

func (x *exchange) setReadDeadline(t time.Time) {
	_ = http.NewResponseController(x.w).SetReadDeadline(t) // or the next read fails too
}

func (x *exchange) setWriteDeadline(t time.Time) {
	_ = http.NewResponseController(x.w).SetWriteDeadline(t) // or the next write fails too
}

// writeHeader begins the response. contentType is empty if it has no body.
func (x *exchange) writeHeader(status int, contentType string) {
	h := x.w.Header()
	if status != http.StatusNoContent {
		MakeInert(h)
	}
	if contentType != "" {
		h["Content-Type"] = []string{contentType}
	}
	if x.call != nil {
		SetPromotion(h, x.call.Promotion())
	} else if x.service != nil { // Refuse has none
		SetPromotion(h, x.service.Catalog().Promotion())
	}
	if x.call != nil && x.call.Warning() != "" {
		h.Set(core.WarningHeader, x.call.Warning())
	}
	if x.call != nil && !x.streaming { // the service does this for each event of a watch
		x.call.AwaitClient()
	}
	x.setWriteDeadline(x.deadline())
	x.w.WriteHeader(status)
}

// SetPromotion gives a response the number of the site's promotion, or none if number is nil.
func SetPromotion(h http.Header, number []string) {
	if number == nil {
		delete(h, core.PromotionHeader)
		return
	}
	h[core.PromotionHeader] = number
}

// Write sends a part of the body, and gives up on a client that does not read it.
func (x *exchange) Write(p []byte) (written int, err error) {
	for piece := range slices.Chunk(p, pieceSize) {
		x.setWriteDeadline(x.deadline())
		n, err := x.w.Write(piece)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// respond sends a whole response.
func (x *exchange) respond(status int, contentType string, body []byte) {
	x.w.Header()["Content-Length"] = []string{strconv.Itoa(len(body))}
	x.writeHeader(status, contentType)
	_, _ = x.Write(body) // or the client has gone
}

// respondJSON sends an object while its members are being encoded.
func (x *exchange) respondJSON(members func(*encoder)) {
	x.writeHeader(http.StatusOK, jsonType)
	_ = encode(x, members) // or the client has gone
}
