package bucket

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/net/http/httpproxy"

	"github.com/flotillakv/flotilla/network"
)

const (
	maxAttempts = 10

	// firstAttempts applies until the service has responded once. Its address is then probably
	// wrong, and the user should not wait long to learn that.
	firstAttempts = 3

	retryWindow    = 3 * time.Minute  // from the first failure to the start of the last attempt
	attemptTimeout = 30 * time.Minute // ends a transfer that only trickles

	// A larger body is sent only after the service has accepted the headers. Otherwise a rejection
	// may show only as a broken connection.
	expectContinueBytes = 1 << 20

	maxPageBytes = 8 << 20 // of any response other than an object
)

// With its default of one second, the library would give up on a restarting service within five.
// It has no such option for a single client.
func init() { minio.DefaultRetryCap = 20 * time.Second }

// dial opens all connections. Tests replace it, to stay on the loopback interface.
var dial = func(ctx context.Context, protocol, addr string) (net.Conn, error) {
	d := net.Dialer{Timeout: 10 * time.Second, Resolver: network.Resolver()}
	return d.DialContext(ctx, protocol, addr)
}

// transport lies below the library. It reads each response whole, so that the library retries a
// stalled or cut body like any broken connection.
type transport struct {
	base      *http.Transport
	keys      *credentials.Credentials
	stall     time.Duration // ends an attempt in which no byte moves
	responded atomic.Bool
}

func newTransport() (*transport, error) {
	roots, err := trustedRoots()
	if err != nil {
		return nil, badSetting{problem{"AWS_CA_BUNDLE: " + err.Error(), "a file with the authority's certificate in PEM"}}
	}
	proxy := httpproxy.FromEnvironment().ProxyFunc()
	return &transport{stall: time.Minute, base: &http.Transport{
		Proxy:       func(req *http.Request) (*url.URL, error) { return proxy(req.URL) },
		DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: roots}, TLSHandshakeTimeout: 10 * time.Second,
		MaxIdleConnsPerHost: 32, IdleConnTimeout: 15 * time.Second, ExpectContinueTimeout: time.Second,
		MaxResponseHeaderBytes: 1 << 20, DisableCompression: true,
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

// call is what a method of s3 and the transport share, through the context of the requests.
type call struct {
	limit     int64 // of an object that is read
	checkPage func(query string, page []byte) error
	stop      func() // ends the library's retries

	body         []byte // of the last response
	failure      error  // of the last attempt
	failures     int    // in a row
	firstFailure time.Time
	renewed      bool
}

// run calls the library. It prefers the transport's error, because the library's may quote a body
// with a secret, and takes the 404 of any web server for a missing object.
func (c *call) run(ctx context.Context, do func(context.Context) error) error {
	inner, stop := context.WithCancel(context.WithValue(ctx, (*call)(nil), c))
	defer stop()
	c.stop = stop
	switch err := do(inner); {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err == nil, errors.As(err, new(badSetting)):
		return err
	case c.failure != nil:
		return c.failure
	case err == errEndless:
		return err
	}
	return errNotS3 // the library cannot decode a successful response
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := req.Context().Err(); err != nil { // the library may try once more after stop
		return nil, err
	}
	c := req.Context().Value((*call)(nil)).(*call)
	resp, err := t.send(req, c)
	if c.failure = err; err == nil {
		c.failures = 0
		return resp, nil
	}
	if c.failures++; c.failures == 1 {
		c.firstFailure = time.Now()
	}
	hopeless := true
	switch err := err.(type) {
	case *broken:
		hopeless = err.isHandshake() || c.failures >= firstAttempts && !t.responded.Load()
	case *response:
		if hopeless = !err.isTransient(); err.isExpired() && !c.renewed {
			t.keys.Expire() // or the library would try the same token again
			hopeless, c.renewed = false, true
		}
	}
	if hopeless || c.failures == maxAttempts || time.Since(c.firstFailure) > retryWindow {
		c.stop()
	}
	return nil, err
}

// send makes one attempt. A rejection is a *response, and a failure of the connection a *broken.
func (t *transport) send(req *http.Request, c *call) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(req.Context(), attemptTimeout)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	watchdog := time.AfterFunc(t.stall, func() { abort(fmt.Errorf("no data has moved for %v", t.stall)) })
	defer watchdog.Stop()
	moved := func() { watchdog.Reset(t.stall) }

	if req = req.Clone(ctx); req.Body != nil {
		req.Body = &watchedBody{from: req.Body, moved: moved}
		defer req.Body.Close()
	}
	if req.ContentLength > expectContinueBytes {
		req.Header.Set("Expect", "100-continue")
	}
	resp, err := t.base.RoundTrip(req)
	if err != nil {
		return nil, &broken{err}
	}
	defer resp.Body.Close()
	t.responded.Store(true)
	moved()
	ok, limit, tooLong := resp.StatusCode/100 == 2, int64(maxPageBytes), errNotS3
	if ok && req.Method == http.MethodGet && req.URL.RawQuery == "" {
		limit, tooLong = c.limit, ErrTooLarge
	}
	switch body := (&watchedBody{from: resp.Body, moved: moved}); {
	case resp.ContentLength > limit:
		return nil, tooLong
	case resp.ContentLength < 0:
		c.body, err = io.ReadAll(http.MaxBytesReader(nil, body, limit))
	default:
		c.body = make([]byte, resp.ContentLength)
		_, err = io.ReadFull(body, c.body)
	}
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return nil, tooLong
	case err != nil:
		return nil, &broken{err}
	case !ok:
		return nil, newResponse(req, resp, c.body)
	case req.URL.Query().Has("list-type"):
		err = c.checkPage(req.URL.RawQuery, c.body)
	}
	resp.Body = io.NopCloser(bytes.NewReader(c.body))
	return resp, err
}

// watchedBody reports the progress of a body. It is not read after Close has returned: net/http may
// still be sending when the response arrives, but the library then rewinds the body.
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
