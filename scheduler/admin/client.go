package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

const (
	prefix           = "/pd/api/v1/"
	maxResponseBytes = 64 << 20
)

// Client calls the HTTP API of a scheduler. A follower forwards requests to the leader, and rejects
// them with status 503 while there is none. The client of [NewClient] stays with one server and
// does not retry, whereas that of [Dial] follows the leader.
//
// Methods return the decoded response and its JSON as received, which includes any fields that
// a newer scheduler has added.
type Client struct {
	url  string
	send func(*http.Request) (*http.Response, error)
}

// NewClient returns a client for the server at url, such as "http://127.0.0.1:2379". send is
// usually the Do method of an http.Client.
func NewClient(url string, send func(*http.Request) (*http.Response, error)) *Client {
	return &Client{url: url, send: send}
}

// Error is the response to a rejected request.
type Error struct {
	StatusCode int    `json:"-"`
	Message    string `json:"error"`
	NoRoute    bool   `json:"no_route,omitempty"` // the route is missing, not the object that it names

	// Reason tells apart errors with the same code, for the few that a program must recognize.
	Reason string `json:"reason,omitempty"`
}

func (e *Error) Error() string { return e.Message }

// NoRoute is returned when the server's release does not have the requested route.
type NoRoute struct{ Status string }

func (e *NoRoute) Error() string {
	return "the server does not have this route (" + e.Status + "): " + upgradeAdvice
}

const upgradeAdvice = "if it runs an earlier release, upgrade every scheduler and store"

// Do sends a request to a path that starts with a slash, and decodes the response into result.
// Both body and result may be nil.
func (c *Client) Do(ctx context.Context, method, path string, body, result any) (json.RawMessage, error) {
	var text bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&text).Encode(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, &text)
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", "flotilla") // a scheduler of 0.6.0 responds differently to Go's default
	resp, err := c.send(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, errorOf(resp, raw)
	}
	if result == nil {
		result = new(json.RawMessage) // the response must still be JSON
	}
	if err := json.Unmarshal(raw, result); err != nil {
		return nil, fmt.Errorf("cannot decode the server's response: %w", err)
	}
	return raw, nil
}

// errorOf also explains the errors of a server of an earlier release, so that no caller has to.
func errorOf(resp *http.Response, body []byte) error {
	rejected := &Error{StatusCode: resp.StatusCode}
	hasMessage := json.Unmarshal(body, rejected) == nil && rejected.Message != "" && !rejected.NoRoute
	_, field, lacksField := strings.Cut(rejected.Message, "json: unknown field ")

	switch {
	case lacksField && resp.StatusCode == http.StatusBadRequest:
		// Every release rejects the fields that it does not know. The request is valid, so its
		// error must not have the code of an invalid argument.
		return &Error{
			StatusCode: http.StatusConflict,
			Message:    fmt.Sprintf("the server does not know the field %s of this request: %s", field, upgradeAdvice),
		}
	case hasMessage:
		return rejected
	case resp.StatusCode == http.StatusNotFound:
		return &NoRoute{resp.Status}
	}
	return fmt.Errorf("the server responded with %s", resp.Status)
}

// call is Do for a route under prefix whose response is a T.
func call[T any](ctx context.Context, c *Client, method, route string, body any) (*T, json.RawMessage, error) {
	result := new(T)
	raw, err := c.Do(ctx, method, prefix+route, body, result)
	if err != nil {
		return nil, nil, err
	}
	return result, raw, nil
}

// Health decodes the cluster's health into report, usually a *health.Report.
func (c *Client) Health(ctx context.Context, report any) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodGet, prefix+"flotilla/health", nil, report)
}
