package containers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// serviceClient calls the service gateway by its name. Each request goes to a random ready pod.
type serviceClient struct {
	url string
	web *http.Client
}

// clientOf takes the certificate in certs/user. The port must be one of the service.
func (r *release) clientOf(user string, port int) serviceClient {
	require.True(r.t, slices.Contains(r.servicePorts(), port), "the service lacks port %d", port)
	dir := filepath.Join(r.dir, "certs", user)
	certificate, err := tls.LoadX509KeyPair(dir+"/cert.pem", dir+"/key.pem")
	require.NoError(r.t, err)

	return serviceClient{
		url: fmt.Sprintf("https://gateway.%s.svc:%d", r.namespace, port),
		web: &http.Client{Timeout: patience, Transport: &http.Transport{
			TLSClientConfig:   &tls.Config{RootCAs: r.readRoots(dir + "/ca.pem"), Certificates: []tls.Certificate{certificate}},
			DisableKeepAlives: true,
			DialContext: func(_ context.Context, network, _ string) (net.Conn, error) {
				pods := *r.endpoints.Load()
				if len(pods) == 0 {
					return nil, errors.New("the service has no ready pod")
				}
				return net.Dial(network, net.JoinHostPort(pods[rand.N(len(pods))], fmt.Sprint(port)))
			},
		}},
	}
}

func (c serviceClient) call(method, path, body string) (string, error) {
	req, err := http.NewRequest(method, c.url+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	resp, err := c.web.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %s", resp.Status, text)
	}
	return string(text), err
}

// startLoad writes up to twenty keys a second to a keyspace. The function that it returns ends that,
// checks that every acknowledged key is there, and returns the errors of the other writes.
func (r *release) startLoad(c serviceClient, keyspace string) (stop func() []error) {
	var acknowledged []string
	var failures []error
	var longest time.Duration
	path := func(key string) string { return "/v1/kv/" + key + "?keyspace=" + keyspace }

	ctx, cancel := context.WithCancel(r.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
			began := time.Now()
			key := fmt.Sprint("load-", began.UnixNano())
			if _, err := c.call(http.MethodPut, path(key), key); err != nil {
				failures = append(failures, err)
			} else {
				acknowledged = append(acknowledged, key)
			}
			longest = max(longest, time.Since(began))
		}
	}()

	return func() []error {
		cancel()
		<-done
		r.logf("%d writes succeeded and %d failed; the slowest took %v", len(acknowledged), len(failures), longest)
		require.NotEmpty(r.t, acknowledged)

		transport := c.web.Transport.(*http.Transport).Clone()
		transport.DisableKeepAlives = false
		defer transport.CloseIdleConnections()
		c.web = &http.Client{Timeout: patience, Transport: transport}
		for _, key := range acknowledged {
			value, err := c.call(http.MethodGet, path(key), "")
			require.NoError(r.t, err)
			require.Equal(r.t, key, value)
		}
		return failures
	}
}
