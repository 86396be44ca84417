package bucket

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpproxy"
)

const (
	maxAttempts = 10

	// firstAttempts applies until the service has responded once. Its address is then probably
	// wrong, and the user should not wait long to learn that.
	firstAttempts = 3

	maxPause       = 20 * time.Second
	retryWindow    = 3 * time.Minute  // from the first failure to the start of the last attempt
	attemptTimeout = 30 * time.Minute // ends a transfer that only trickles

	// A larger body is sent only after the service has accepted the headers. Otherwise a rejection
	// may show only as a broken connection.
	expectContinueBytes = 1 << 20
)

// dial opens all connections. Tests replace it, to stay on the loopback interface.
var dial = (&net.Dialer{Timeout: 10 * time.Second}).DialContext

// transport sends HTTP requests to a service, with time limits and retries.
type transport struct {
	client     *http.Client
	firstPause time.Duration // doubles after each attempt
	stall      time.Duration // ends an attempt in which no byte moves
	responded  atomic.Bool
}

func newTransport() (*transport, error) {
	roots, err := trustedRoots()
	if err != nil {
		return nil, badSetting{problem{"AWS_CA_BUNDLE: " + err.Error(), "a file with the authority's certificate in PEM"}}
	}
	proxy := httpproxy.FromEnvironment().ProxyFunc()
	return &transport{firstPause: 100 * time.Millisecond, stall: time.Minute, client: &http.Client{
		CheckRedirect: noRedirect,
		Transport: &http.Transport{
			Proxy:       func(req *http.Request) (*url.URL, error) { return proxy(req.URL) },
			DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: roots}, TLSHandshakeTimeout: 10 * time.Second,
			MaxIdleConnsPerHost: 32, IdleConnTimeout: 15 * time.Second, ExpectContinueTimeout: time.Second,
			MaxResponseHeaderBytes: 1 << 20, DisableCompression: true,
		},
	}}, nil
}

// trustedRoots returns the authorities in AWS_CA_BUNDLE, or nil for those of the system.
func trustedRoots() (*x509.CertPool, error) {
	path := os.Getenv("AWS_CA_BUNDLE")
	if path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s contains no certificate", path)
	}
	return roots, nil
}

// noRedirect keeps tokens from going to a host that the user has not named.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// retry calls attempt until it succeeds, fails permanently, or has failed too often.
func (t *transport) retry(ctx context.Context, attempt func() error) error {
	var firstFailure time.Time
	for n, pause := 1, t.firstPause; ; n, pause = n+1, min(2*pause, maxPause) {
		err := attempt()
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		if n == 1 {
			firstFailure = time.Now()
		}
		if !isTransient(err) || n == maxAttempts || n >= firstAttempts && !t.responded.Load() || time.Since(firstFailure) > retryWindow {
			return err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// send makes one attempt, and passes a successful response to read. Any other response is returned
// as a *response, and a failure of the connection as a *broken.
func (t *transport) send(ctx context.Context, req *http.Request, body []byte, read func(*http.Response) error) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	watchdog := time.AfterFunc(t.stall, func() { abort(fmt.Errorf("no data has moved for %v", t.stall)) })
	defer watchdog.Stop()
	moved := func() { watchdog.Reset(t.stall) }

	req = req.WithContext(ctx)
	if len(body) > 0 {
		sent := &watchedBody{from: bytes.NewReader(body), moved: moved}
		defer sent.Close()
		req.Body, req.ContentLength = sent, int64(len(body))
	}
	if len(body) > expectContinueBytes {
		req.Header.Set("Expect", "100-continue")
	}
	resp, err := t.client.Do(req)
	if err != nil {
		return &broken{withoutURL(err)}
	}
	defer resp.Body.Close()
	t.responded.Store(true)
	moved()
	resp.Body = &watchedBody{from: resp.Body, moved: moved}
	if resp.StatusCode/100 != 2 {
		return readResponse(resp)
	}
	return read(resp)
}

// watchedBody reports the progress of a body. It is not read after Close has returned: net/http may
// still be sending when the response arrives, but the caller may then reuse its bytes.
type watchedBody struct {
	mu    sync.Mutex
	from  io.Reader // nil after Close
	moved func()
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.from == nil {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.from.Read(p)
	b.moved()
	return n, err
}

func (b *watchedBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.from = nil
	return nil
}

func withoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return wrapped.Err
	}
	return err
}
