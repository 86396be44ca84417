package main

import (
	"bytes"
	"context"
	"fmt"

	"github.com/tikv/client-go/v2/rawkv"
)

// rawRounds puts new keys at both ends of the key space. No key is written twice, because client-go
// repeats a write whose outcome it does not know.
func rawRounds(scheduler string) (round, error) {
	c, err := rawkv.NewClientWithOpts(context.Background(), []string{scheduler})
	var keys, values [][]byte // of acknowledged writes
	return func(ctx context.Context, n int) error {
		low, high, value := fmt.Appendf(nil, "client-go/%06d", n), fmt.Appendf(nil, "~client-go/%06d", n), fmt.Append(nil, n)
		if err := c.BatchPut(ctx, [][]byte{low, high}, [][]byte{value, value}); err != nil {
			return err
		}
		keys, values = append(keys, low, high), append(values, value, value)

		got, err := c.BatchGet(ctx, keys)
		if err != nil {
			return err
		}
		for i, key := range keys {
			if !bytes.Equal(got[i], values[i]) {
				fatalf("an acknowledged write must survive every fault: %s holds %q, but %q was put", key, got[i], values[i])
			}
		}
		last, _, err := c.ReverseScan(ctx, []byte("client-go0"), []byte("client-go/"), 1)
		if err == nil && (len(last) != 1 || !bytes.Equal(last[0], low)) {
			fatalf("a scan must show every acknowledged write: it finds %q as the last key, but %s was put", last, low)
		}
		return err
	}, err
}
