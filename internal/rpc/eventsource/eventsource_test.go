package eventsource

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyATemporaryFailureOfAnEventSourceBecomesAnEvent(t *testing.T) {
	const body = "{\n  \"error\": \"busy\"\n}\n"
	for _, c := range []struct {
		path, accept string
		status       int
		event        bool
	}{
		{"/stream", "text/event-stream", 503, true},
		{"/stream", "application/json, Text/Event-Stream; q=0.5", 503, true},
		{"/stream", "text/event-stream;q=0", 503, false},
		{"/stream", "*/*", 503, false},
		{"/stream", "text/event-stream", 403, false},
		{"/readyz", "text/event-stream", 503, false},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, c.path, nil)
		r.Header.Set("Accept", c.accept)
		r.Header.Set("Last-Event-ID", "7")
		Handler("/stream", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, body)
			assert.NoError(t, http.NewResponseController(w).Flush())
		})).ServeHTTP(w, r)

		if !c.event {
			assert.Equal(t, c.status, w.Code, c)
			assert.Equal(t, body, w.Body.String(), c)
			continue
		}
		assert.Equal(t, http.StatusOK, w.Code, c)
		assert.Equal(t, mediaType, w.Result().Header.Get("Content-Type"), c)
		assert.Equal(t, "retry: 1000\nid: 7\nevent: error\ndata: {\"error\":\"busy\"}\n\n", w.Body.String(), c)
	}
}
