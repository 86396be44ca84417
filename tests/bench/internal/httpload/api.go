package httpload

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
)

// API is the HTTP interface of one system.
type API interface {
	Put(ctx context.Context, c *Conn, key, value []byte) error
	// Get is linearizable. A missing key is an error. The value is valid until the next use of c.
	Get(ctx context.Context, c *Conn, key []byte) ([]byte, error)
}

// Flotilla is the API of our gateway, for keys that need no escaping.
type Flotilla struct{}

// Put implements API.
func (Flotilla) Put(ctx context.Context, c *Conn, key, value []byte) error {
	_, err := c.do(ctx, http.MethodPut, "/v1/kv/"+string(key), value, http.StatusNoContent)
	return err
}

// Get implements API.
func (Flotilla) Get(ctx context.Context, c *Conn, key []byte) ([]byte, error) {
	return c.do(ctx, http.MethodGet, "/v1/kv/"+string(key), nil, http.StatusOK)
}

// Etcd is the API of etcd's JSON gateway.
type Etcd struct{}

var encode = base64.StdEncoding.EncodeToString

// Put implements API.
func (Etcd) Put(ctx context.Context, c *Conn, key, value []byte) error {
	_, err := post(ctx, c, "/v3/kv/put", `{"key":"`+encode(key)+`","value":"`+encode(value)+`"}`, `"revision":"`)
	return err
}

// Get implements API.
func (Etcd) Get(ctx context.Context, c *Conn, key []byte) ([]byte, error) {
	value, err := post(ctx, c, "/v3/kv/range", `{"key":"`+encode(key)+`"}`, `"value":"`)
	if err != nil {
		return nil, err
	}
	return base64.StdEncoding.AppendDecode(nil, value)
}

// post returns the string that follows field in the response.
func post(ctx context.Context, c *Conn, path, request, field string) ([]byte, error) {
	body, err := c.do(ctx, http.MethodPost, path, []byte(request), http.StatusOK)
	if err != nil {
		return nil, err
	}
	_, rest, _ := bytes.Cut(body, []byte(field))
	text, _, found := bytes.Cut(rest, []byte(`"`))
	if !found {
		return nil, fmt.Errorf("POST %s: the response lacks %s: %s", path, field, body)
	}
	return text, nil
}
