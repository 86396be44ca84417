package gateway

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/textproto"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway"
)

func (c etcdCase) jsonChunks(t *testing.T) {
	const create = `{"create_request":{"key":"YQ==","start_revision":2}}`
	request := fmt.Sprintf("POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(create), create)

	g, u := c.start(t, func(o *gateway.Options) { o.Stall = 2 * time.Second })
	require.NoError(t, u.put("a", 1<<20))

	_, response := sendText(t, g.EtcdAddr(c.name), request)
	lines := textproto.NewReader(response)
	require.NoError(t, errorOnly(lines.ReadLine()))
	require.NoError(t, errorOnly(lines.ReadMIMEHeader()))

	for size := 0; size < 1<<20; {
		require.NoError(t, errorOnly(fmt.Fscanf(response, "%x\n", &size)))
		chunk := make([]byte, size+len("\r\n"))
		require.NoError(t, errorOnly(io.ReadFull(response, chunk)))
		require.True(t, json.Valid(chunk), "a chunk of %d bytes is not a whole message", size)
	}

	// The client reads no more, and loses its watch when the buffers between are full.
	for range 16 {
		require.NoError(t, u.put("a", 1<<20))
	}
	g.awaitMetric(`flotilla_gateway_etcd_requests_total{call="watch"`)
}

// Patroni parses the response to a renewal as one object, and gives up its lock if that fails.
func (c etcdCase) renewalsDuringAShutdown(t *testing.T) {
	const renewers = 16
	_, u := c.start(t)
	renewal := fmt.Sprintf(`{"ID": "%d"}`, u.grant())

	for range 10 {
		g, u := c.start(t)
		var started, ended sync.WaitGroup
		started.Add(renewers)
		for range renewers {
			ended.Go(func() {
				served := sync.OnceFunc(started.Done)
				defer served()
				for {
					resp, err := u.web.Post(u.url+"/v3/lease/keepalive", "application/json", strings.NewReader(renewal))
					if err != nil {
						return
					}
					body, err := io.ReadAll(resp.Body)
					assert.NoError(t, cmp.Or(err, resp.Body.Close()))
					assert.True(t, json.Valid(body), "%s", body)
					served()
				}
			})
		}

		started.Wait()
		g.Shutdown(u.ctx)
		ended.Wait()
	}
}
