package client_test

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// book is the README's example.
func book(ctx context.Context, endpoint string) error {
	c, err := client.Dial(ctx, []string{endpoint}, nil, client.Options{})
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Update(ctx, func(tx *client.Tx) error { // both keys or none; runs again after a conflict
		if _, taken, err := tx.Get(ctx, []byte("seat/7")); taken || err != nil {
			return cmp.Or(err, errors.New("the seat is taken"))
		}
		return errors.Join(tx.Put([]byte("seat/7"), []byte("alice")), tx.Put([]byte("guest/alice"), []byte("7")))
	})
}

func TestReadmeExample(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t)
	require.NoError(t, book(t.Context(), cluster.Endpoint()))
	require.EqualError(t, book(t.Context(), cluster.Endpoint()), "the seat is taken")
	require.Equal(t, []string{"alice", "7"}, values(t.Context(), t, cluster.Client(), "seat/7", "guest/alice"))

	source, err := os.ReadFile("readme_test.go")
	require.NoError(t, err)
	_, body, _ := strings.Cut(string(source), "endpoint string) error {")
	body, _, _ = strings.Cut(body, "\n}\n")
	readme, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	require.Contains(t, string(readme), "```go"+strings.NewReplacer("\n\t", "\n", "endpoint", `"127.0.0.1:2379"`).Replace(body)+"\n```")
}
