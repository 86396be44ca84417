package command

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// leaderCheckInterval is how often a read without a response checks that its scheduler still leads.
const leaderCheckInterval = 500 * time.Millisecond

// leaderCalls sends HTTP requests to the leading scheduler. A leader whose host is lost responds to
// nothing, so a read goes to its successor. A write may have taken effect, and is not repeated.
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
		for env.Real().Sleep(waiting, leaderCheckInterval) == nil {
			if addr, err := c.find(waiting); err == nil && addr != req.URL.Host && waiting.Err() == nil {
				giveUp()
			}
		}
	}()
	return c.send(req.WithContext(sending))
}
