package ready

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/security"
)

const (
	maxResponse = 4 << 10
	retryPause  = 200 * time.Millisecond
)

// prober calls /readyz or /livez of one server.
type prober struct {
	client       *http.Client
	scheme, addr string
	state        string // "ready" or "live"
}

// await asks until the server is in the state, or waiting cannot help. When ctx ends, it returns the
// result of the last complete attempt.
func (p prober) await(ctx context.Context) error {
	return backoff.Retry{If: notYet, Pause: retryPause}.Do(ctx, func() error { return p.ask(ctx) })
}

// notYet reports whether a server may still reach the state.
func notYet(err error) bool {
	entry, _ := errcode.Of(err)
	return entry.Code == errcode.Unavailable || entry.Code == errcode.FailedPrecondition
}

// ask returns nil if the server is in the state.
func (p prober) ask(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.scheme+"://"+p.addr+"/"+p.state+"z", nil)
	if err != nil {
		return err
	}
	req.Close = true
	resp, err := p.client.Transport.RoundTrip(req) // follows no redirect
	if err != nil {
		return p.noResponse(err)
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil && len(body) == 0 {
		return p.noResponse(err)
	}
	return p.judge(resp.StatusCode, strings.TrimSpace(string(body)))
}

func (p prober) judge(status int, body string) error {
	switch {
	case status == http.StatusOK && body == "ok":
		return nil
	case status == http.StatusServiceUnavailable:
		return command.NotMet(fmt.Sprintf("%s is not %s: %s", p.addr, p.state, body))
	case status == http.StatusBadRequest && strings.Contains(body, phrase.HTTPS):
		return &security.HandshakeError{Server: p.addr, Why: "the server requires TLS", Ours: true}
	case status == http.StatusForbidden:
		return &security.HandshakeError{Server: p.addr, Why: "the server denies the request: " + body, Ours: true}
	}
	return p.otherPort(fmt.Sprint("HTTP status ", status))
}

func (p prober) otherPort(why string) error {
	return command.Advise(fmt.Errorf("%s does not respond like a probe of Flotilla (%s)", p.addr, why),
		"the status port of a store or scheduler, or the port of a gateway")
}

func (p prober) noResponse(err error) error {
	var alert *net.OpError
	switch {
	case errors.As(err, new(*security.HandshakeError)):
		return err
	case errors.As(err, &alert) && alert.Op == "remote error": // with TLS 1.3, it arrives after the handshake
		return &security.HandshakeError{Server: p.addr, Why: "the server refuses our certificate: " + alert.Err.Error(), Ours: true}
	case strings.Contains(err.Error(), "malformed HTTP"): // net/http has no type for it
		return p.otherPort("it does not speak HTTP/1.1")
	}
	return command.Advise(errcode.New(errcode.Unavailable, fmt.Sprintf("%s does not respond: %v", p.addr, err)),
		"check that the server runs, and that this is its status port")
}
