package s3test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
)

// Fault handles a request in place of the service, to which it may pass the request.
type Fault func(w http.ResponseWriter, r *http.Request, service http.Handler)

// Every is an argument for Inject. It gives every nth request one of the faults, in turn.
func Every(n int, faults ...Fault) func(*http.Request) Fault {
	var requests atomic.Int64
	return func(*http.Request) Fault {
		if i := int(requests.Add(1)); i%n == 0 {
			return faults[(i/n-1)%len(faults)]
		}
		return nil
	}
}

// Reject responds with an error of S3.
func Reject(status int, code string) Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>Injected.</Message></Error>", code)
	}
}

// SlowDown asks the client to send less.
func SlowDown(w http.ResponseWriter, r *http.Request, service http.Handler) {
	Reject(http.StatusServiceUnavailable, "SlowDown")(w, r, service)
}

// Reset closes the connection, and the request has no effect.
func Reset(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }

// LoseResponse carries the request out, and then closes the connection.
func LoseResponse(_ http.ResponseWriter, r *http.Request, service http.Handler) {
	service.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

// CutShort closes the connection in the middle of the response's body.
func CutShort(w http.ResponseWriter, r *http.Request, service http.Handler) {
	sendHalf(w, r, service)
	panic(http.ErrAbortHandler)
}

// Stall sends nothing until the client gives up, which takes the product a minute.
func Stall(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
	_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice a closed connection
	<-r.Context().Done()
	panic(http.ErrAbortHandler)
}

// StallInBody is like Stall, after half of the response's body.
func StallInBody(w http.ResponseWriter, r *http.Request, service http.Handler) {
	sendHalf(w, r, service)
	Stall(w, r, service)
}

func sendHalf(w http.ResponseWriter, r *http.Request, service http.Handler) {
	whole := httptest.NewRecorder()
	service.ServeHTTP(whole, r)
	maps.Copy(w.Header(), whole.Header())
	w.WriteHeader(whole.Code)
	_, _ = w.Write(whole.Body.Bytes()[:whole.Body.Len()/2])
	_ = http.NewResponseController(w).Flush()
}
