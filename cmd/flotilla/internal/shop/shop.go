package shop

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
)

// Shop sends the requests of the load, either as raw requests or in transactions.
type Shop struct {
	client       *client.Client
	transactions bool
}

// New returns a shop that uses c.
func New(c *client.Client, transactions bool) *Shop { return &Shop{c, transactions} }

// Fill writes every key once, and returns their number.
func (s *Shop) Fill(ctx context.Context) (keys int, err error) {
	for _, t := range tables {
		pairs := make([]client.Pair, t.keys)
		for i := range pairs {
			pairs[i] = client.Pair{Key: t.key(i), Value: t.value(i)}
		}
		if err := s.put(ctx, pairs...); err != nil {
			return 0, err
		}
		keys += t.keys
	}
	return keys, nil
}

func (s *Shop) put(ctx context.Context, pairs ...client.Pair) error {
	if !s.transactions {
		return s.client.BatchPut(ctx, pairs, 0)
	}
	return s.client.UpdateWith(ctx, client.TxOptions{WriteOnly: true}, func(tx *client.Tx) error {
		for _, p := range pairs {
			if err := tx.Put(p.Key, p.Value); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Shop) get(ctx context.Context, key []byte) error {
	if !s.transactions {
		_, _, err := s.client.Get(ctx, key)
		return err
	}
	return s.client.View(ctx, func(tx *client.Tx) error {
		_, _, err := tx.Get(ctx, key)
		return err
	})
}

func (s *Shop) scan(ctx context.Context, scan client.Scan) error {
	if !s.transactions {
		_, err := s.client.Scan(ctx, scan)
		return err
	}
	return s.client.View(ctx, func(tx *client.Tx) error {
		for _, err := range tx.Range(ctx, scan) {
			if err != nil {
				return err
			}
		}
		return nil
	})
}
