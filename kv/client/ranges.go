package client

import (
	"bytes"
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// DeleteRange removes the raw keys in [from, to), region by region. An empty to means no upper
// bound. After an error any of the keys may have been removed. For transactional keys, use
// [Tx.DeleteRange] or [TxnKeys.DeletePrefix].
func (c *Client) DeleteRange(ctx context.Context, from, to []byte) error {
	if c.pair != nil {
		return onSite(ctx, c, func(c *Client) error { return c.DeleteRange(ctx, from, to) })
	}
	err := c.overRange(ctx, "delete range", from, to,
		func(start, end []byte) command { return &wire.RawDeleteRange{Start: start, End: end} },
		func(a answer) error {
			response := a.(*kvrpcpb.RawDeleteRangeResponse)
			return refusedWith("delete range", response.Error, response)
		})
	return c.advise(err, "Tx.DeleteRange in Client.Update, or Client.Txn().DeletePrefix")
}

// Checksum summarizes a range: the CRC-64 of each key and value, combined by XOR. In a keyspace, as
// in TiKV, both the CRC and Bytes include the prefix of each key.
type Checksum struct {
	CRC64Xor uint64
	Pairs    uint64
	Bytes    uint64 // of keys and values
}

// Checksum returns the checksum of the raw pairs in [from, to), which the stores compute
// region by region. An empty to means no upper bound.
func (c *Client) Checksum(ctx context.Context, from, to []byte) (sum Checksum, err error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) (Checksum, error) { return c.Checksum(ctx, from, to) })
	}
	err = c.overRange(ctx, "checksum", from, to,
		func(start, end []byte) command { return &wire.RawChecksum{Start: start, End: end} },
		func(a answer) error {
			part := a.(*kvrpcpb.RawChecksumResponse)
			sum.CRC64Xor ^= part.Checksum
			sum.Pairs += part.TotalKvs
			sum.Bytes += part.TotalBytes
			return refusedWith("checksum", part.Error, part)
		})
	return sum, c.advise(err, "Tx.Range in Client.View")
}

// overRange runs one command in each region of the range, in order.
func (c *Client) overRange(ctx context.Context, name string, from, to []byte,
	make func(start, end []byte) command, take func(answer) error) error {
	in, err := c.rawKeys(ctx)
	if err != nil {
		return err
	}
	from, to = in.Range(from, to)
	for len(to) == 0 || bytes.Compare(from, to) < 0 {
		var end []byte // of the region
		a, r, err := c.do(ctx, target{
			name: name,
			find: func(ctx context.Context) (*region, error) { return c.regions.Locate(ctx, in.Bound(from)) },
			command: func(r *region) command {
				end, _ = in.OfBound(r.Meta.EndKey)
				return make(from, minEnd(to, end))
			},
		})
		if err != nil {
			return err
		}
		if err := take(a); err != nil {
			return err
		}
		if len(r.Meta.EndKey) == 0 {
			return nil
		}
		if from = end; len(end) == 0 {
			return rawBounds(name, r)
		}
	}
	return nil
}
