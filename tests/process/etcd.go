package process

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// CreateEtcdKeyspace creates a keyspace for etcd's API.
func (c *Cluster) CreateEtcdKeyspace(ctx context.Context, name string) error {
	_, err := c.Run(ctx, "keyspace", "create", name, "--etcd", "--yes", "--timeout", "2m")
	return err
}

// StartEtcdGateway is like [Cluster.StartGateway], and also serves etcd's API for a keyspace, at
// [Gateway.Etcd]. It waits until that endpoint responds to reads.
func (c *Cluster) StartEtcdGateway(ctx context.Context, keyspace string, flags ...string) (*Gateway, error) {
	g, err := c.LaunchEtcdGateway(ctx, keyspace, flags...)
	if err != nil {
		return nil, err
	}
	return g, g.WaitEtcd(ctx)
}

// LaunchEtcdGateway is like [Cluster.StartEtcdGateway], but does not wait for the endpoint of etcd's
// API. A standby's endpoint rejects reads until the promotion.
func (c *Cluster) LaunchEtcdGateway(ctx context.Context, keyspace string, flags ...string) (*Gateway, error) {
	// A gateway has no separate status port, so that port of its number is free.
	address := Loopback(StatusPort + c.offset + len(c.Stores) + len(c.Gateways))
	g, err := c.StartGateway(ctx, append([]string{"--etcd", keyspace + "=" + address}, flags...)...)
	if err != nil {
		return nil, err
	}

	g.Etcd = address
	return g, nil
}

// WaitEtcd waits until a linearizable read through etcd's API succeeds.
func (g *Gateway) WaitEtcd(ctx context.Context) error {
	return g.wait(ctx, "an endpoint of etcd's API", func() error { return ReadEtcd(ctx, g.Etcd) })
}

// ReadEtcd sends one linearizable read in JSON to a gateway or a member of etcd.
func ReadEtcd(ctx context.Context, address string) error {
	return readEtcd(ctx, http.DefaultClient, "http://"+address)
}

func readEtcd(ctx context.Context, client *http.Client, endpoint string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()

	url := endpoint + "/v3/kv/range"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(`{"key": "AA=="}`))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // read to the end or given up

	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("POST %s: %s: %s", url, response.Status, body)
	}
	return err
}
