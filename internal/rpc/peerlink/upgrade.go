package peerlink

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

const protocol = "flotilla-sequencer/1"

// Dial opens a connection for a link. The context limits only the call.
func Dial(ctx context.Context, via http.RoundTripper, url string) (io.ReadWriteCloser, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", protocol)

	resp, err := via.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if conn, upgraded := resp.Body.(io.ReadWriteCloser); upgraded && resp.Header.Get("Upgrade") == protocol {
		return conn, nil
	}

	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // the status is enough
	return nil, fmt.Errorf("the response is %d, %q", resp.StatusCode, strings.TrimSpace(string(text)))
}

// Requested reports whether a request comes from Dial. A web page cannot send such a request.
func Requested(r *http.Request) bool { return r.Header.Get("Upgrade") == protocol }

// Accept responds to a request of Dial, and returns its connection.
func Accept(w http.ResponseWriter) (io.ReadWriteCloser, error) {
	// Dial sends nothing before it has the response, so the server has nothing in its buffer.
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}

	const response = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + protocol + "\r\n\r\n"
	if _, err := io.WriteString(conn, response); err != nil {
		_ = conn.Close() // it is broken
		return nil, err
	}
	return conn, nil
}
