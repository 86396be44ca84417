package command

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// WithAPI calls do with a client of the leading scheduler. The time-out or a signal ends its context.
func (f *Cluster) WithAPI(do func(context.Context, *admin.Client) error) error {
	return f.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		return f.AtLeader(ctx, s, func(api *admin.Client) error { return do(ctx, api) })
	})
}

// AtLeader calls do with an HTTP client of the member that leads now.
func (f *Cluster) AtLeader(ctx context.Context, s *scheduler.Client, do func(*admin.Client) error) error {
	tls, err := f.tls.HTTPClientConfig()
	if err != nil {
		return err
	}
	web := network.HTTPClient(tls)
	defer web.CloseIdleConnections()

	api, err := admin.Dial(ctx, s.FindLeader, web, tls != nil)
	if err != nil {
		return err
	}
	return do(api)
}

// WithAPIAt calls do with an HTTP client of the scheduler or store at addr.
func (f *Cluster) WithAPIAt(addr string, do func(*admin.Client) error) error {
	tls, err := f.tls.HTTPClientConfig()
	if err != nil {
		return err
	}
	web := network.HTTPClient(tls)
	defer web.CloseIdleConnections()

	scheme := "http"
	if tls != nil {
		scheme = "https"
	}
	return do(admin.NewClient(scheme+"://"+addr, web.Do))
}

// HTTPClient returns a client with the user's certificate, and the scheme of its URLs. It reads the
// files again when they change, so it suits a command that runs for long.
func (f *Cluster) HTTPClient() (_ *http.Client, scheme string, err error) {
	client, err := f.tls.HTTPClient(nil)
	if f.tls.Enabled() {
		return client, "https", err
	}
	return client, "http", err
}

// SchedulerUnavailable reports whether the request may succeed once a scheduler leads again.
func SchedulerUnavailable(err error) bool {
	return ExitCode(err) == ExitUnreachable || errors.As(err, new(*url.Error))
}
