package containers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/stretchr/testify/require"
)

// application writes keys through the gateways, and checks that they are kept.
type application struct {
	site    *site
	url     string
	tls     *tls.Config
	written int
}

// gateways returns the gateways that run.
func (a *application) gateways() (all []*container) {
	for _, c := range a.site.containers {
		if c.args[0] == "gateway" && !c.removed {
			all = append(all, c)
		}
	}
	require.NotEmpty(a.site.t, all)
	return all
}

// write puts a new key through each gateway.
func (a *application) write() {
	for _, gateway := range a.gateways() {
		a.call(gateway, http.MethodPut, a.written, fmt.Sprint("value ", a.written))
		a.written++
	}
}

// verify reads all keys through each gateway.
func (a *application) verify() {
	for _, gateway := range a.gateways() {
		for key := range a.written {
			require.Equal(a.site.t, fmt.Sprint("value ", key), a.call(gateway, http.MethodGet, key, ""))
		}
	}
	a.site.logf("%d keys are intact", a.written)
}

// call returns the body of a response. It repeats a request only after an error of the server.
func (a *application) call(gateway *container, method string, key int, value string) string {
	t := a.site.t
	client := &http.Client{Timeout: patience, Transport: &http.Transport{
		TLSClientConfig: a.tls, DisableKeepAlives: true,
		DialContext: func(_ context.Context, network, addr string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(addr)
			return net.Dial(network, net.JoinHostPort(gateway.host.ip().String(), port))
		},
	}}
	var body []byte
	a.site.await(method+" through "+gateway.name, func() error {
		req, err := http.NewRequest(method, fmt.Sprintf("%s/v1/kv/key-%d", a.url, key), strings.NewReader(value))
		require.NoError(t, err)
		resp, err := client.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err = io.ReadAll(resp.Body)
		require.NoError(t, err)
		if resp.StatusCode >= http.StatusInternalServerError {
			a.site.logf("repeating a %s after %s", method, body)
			return errors.New(string(body))
		}
		require.Less(t, resp.StatusCode, http.StatusMultipleChoices, "%s of key %d: %s", method, key, body)
		return nil
	})
	return string(body)
}
