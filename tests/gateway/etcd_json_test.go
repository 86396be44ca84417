package gateway

import (
	"encoding/json"
	"fmt"
	"io"
	"net/textproto"
	"testing"
	"time"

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
