package admin

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"
)

// leaderCheckInterval is how often a read without a response checks that its scheduler still leads.
const leaderCheckInterval = 500 * time.Millisecond

// Dial returns a client of the leading scheduler. find returns that scheduler's host:port, and secure
// selects HTTPS, for which web needs a TLS configuration. ctx limits only the first call of find.
//
// A leader whose host is lost responds to nothing. So if a read fails or waits, and find then names
// another scheduler, the client sends the read and all later requests to that successor. A write may
// have taken effect, and is never repeated.
func Dial(ctx context.Context, find func(context.Context) (string, error), web *http.Client, secure bool) (*Client, error) {
	addr, err := find(ctx)
	if err != nil {
		return nil, err
	}

	scheme := "http://"
	if secure {
		scheme = "https://"
	}
	calls := &leaderCalls{send: web.Do, find: find}
	return NewClient(scheme+addr, calls.do), nil
}

// leaderCalls sends the requests of a client that Dial has returned.
type leaderCalls struct {
	send func(*http.Request) (*http.Response, error)
	find func(context.Context) (addr string, _ error)

	successor atomic.Pointer[string] // takes all requests, once a read has found it
}

func (c *leaderCalls) do(req *http.Request) (*http.Response, error) {
	for {
		if addr := c.successor.Load(); addr != nil {
			req = req.Clone(req.Context())
			req.URL.Host, req.Host = *addr, *addr
		}
		if req.Method != http.MethodGet {
			return c.send(req)
		}

		resp, err := c.sendWhileLeading(req)
		if err == nil {
			return resp, nil
		}
		addr, findErr := c.find(req.Context())
		if findErr != nil || addr == req.URL.Host {
			return nil, err
		}
		c.successor.Store(&addr)
	}
}

// sendWhileLeading gives the request up when another scheduler leads before the response begins.
func (c *leaderCalls) sendWhileLeading(req *http.Request) (*http.Response, error) {
	// After a response, this context must last for the body. It then ends with its parent.
	sending, giveUp := context.WithCancel(req.Context())
	waiting, responded := context.WithCancel(sending)
	defer responded()

	go func() {
		for {
			select {
			case <-waiting.Done():
				return
			case <-time.After(leaderCheckInterval):
			}
			if addr, err := c.find(waiting); err == nil && addr != req.URL.Host && waiting.Err() == nil {
				giveUp()
			}
		}
	}()
	return c.send(req.WithContext(sending))
}
