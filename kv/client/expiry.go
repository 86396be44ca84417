package client

import (
	"context"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// PairTTL is a pair and its remaining time to live, which is 0 if it does not expire.
type PairTTL struct {
	Pair
	TTL time.Duration

	// Expires is the Unix time in seconds at which the pair expires, or 0.
	Expires int64
}

// longestRawTTL is the stores' limit in seconds.
const longestRawTTL = 100 * 366 * 24 * 3600

// ttlSeconds returns the time to live that a raw write sends.
//
// Like TiKV, a store counts from the beginning of its current second: two seconds from 10.7 end at
// 12.0. One more second makes up for that.
func ttlSeconds(op string, ttl time.Duration) (uint64, error) {
	if ttl < 0 {
		return 0, &Refused{Op: op, Reason: fmt.Sprintf("time to live of %v is negative", ttl)}
	}

	seconds := (uint64(ttl) + uint64(time.Second) - 1) / uint64(time.Second)
	if seconds == 0 || seconds >= longestRawTTL {
		return seconds, nil
	}
	return seconds + 1, nil
}

// rawTimeLeft converts the seconds that a store reports, which include all of the current one.
// Without it they never exceed what the write has asked for. Only 0 means no expiry.
func rawTimeLeft(seconds uint64) time.Duration {
	if seconds > 1 {
		seconds--
	}
	return time.Duration(seconds) * time.Second
}

// withDeadline converts the entry of a transactional key, and rounds its times like those of a raw key.
func withDeadline(e Entry, now time.Time) PairTTL {
	p := PairTTL{Pair: Pair{Key: e.Key, Value: e.Value}}
	if !e.Deadline.IsZero() {
		p.TTL = max(e.Deadline.Sub(now).Truncate(time.Second), time.Second)
		p.Expires = e.Deadline.Add(time.Second - 1).Unix()
	}
	return p
}

// expiring adds the seconds that a store has reported at the Unix time now.
func expiring(p Pair, seconds uint64, now int64) PairTTL {
	if seconds == 0 {
		return PairTTL{Pair: p}
	}
	return PairTTL{p, rawTimeLeft(seconds), now + int64(seconds)}
}

// BatchPutTTL is like [Client.BatchPut], but each pair expires at its own time: at Expires, or after
// TTL if that is 0. It thus copies what [Client.ScanTTL] returns. A pair that has expired already
// removes its key.
func (c *Client) BatchPutTTL(ctx context.Context, pairs []PairTTL) error {
	if c.pair != nil {
		return onSite(ctx, c, func(c *Client) error { return c.BatchPutTTL(ctx, pairs) })
	}
	type expiry struct {
		at    int64  // a Unix time, or else
		after uint64 // seconds, which the store counts on its own clock
	}
	plain, expiries := make([]Pair, len(pairs)), make(map[string]expiry)
	for i, p := range pairs {
		seconds, err := ttlSeconds("batch put", p.TTL)
		switch plain[i] = p.Pair; {
		case err != nil:
			return err
		case p.Expires != 0:
			expiries[string(p.Key)] = expiry{at: max(p.Expires, 1)}
		case seconds != 0:
			expiries[string(p.Key)] = expiry{after: seconds}
		default:
			delete(expiries, string(p.Key)) // the last duplicate wins
		}
	}
	return c.batchPut(ctx, plain, func(in *scope.Keys, cmd *wire.RawBatchPut) {
		if len(expiries) == 0 {
			return
		}
		now := c.options.Env.Now().Unix()
		cmd.TTLs, cmd.Expiries = make([]uint64, len(cmd.Pairs)), make([]uint64, len(cmd.Pairs))
		for i, p := range cmd.Pairs {
			if e := expiries[string(in.Strip(p.Key))]; e.at != 0 {
				cmd.TTLs[i], cmd.Expiries[i] = uint64(max(e.at-now, 1)), uint64(e.at)
			} else {
				cmd.TTLs[i] = e.after
			}
		}
	})
}

// rawRangeTTL visits the raw pairs that s selects, a page at a time.
func (c *Client) rawRangeTTL(ctx context.Context, s Scan, visit func(PairTTL) (more bool)) error {
	in, err := c.rawKeys(ctx)
	if err != nil {
		return err
	}
	s.From, s.To = in.Range(s.From, s.To)
	p := newPager(c, in, nil, s)
	p.askTTL = true

	for read := 0; !p.done() && (s.Limit <= 0 || read < s.Limit); {
		page, err := p.next(ctx, p.wanted(read))
		var pairs []PairTTL
		if err == nil && len(page) > 0 {
			pairs, err = withTTLs(p.strip(page), p.rawAnswer)
		}
		if err != nil {
			return err
		}

		for _, pair := range pairs {
			if !visit(pair) {
				return nil
			}
		}
		read += len(pairs)
	}
	return nil
}

func withTTLs(page []Pair, answer *kvrpcpb.RawScanResponse) ([]PairTTL, error) {
	seconds, now, ok := extpb.TTLs(answer)
	if !ok {
		return nil, &Refused{Op: "scan", Reason: "the store is not Flotilla's, and sends no times to live with a scan: use Scan and GetKeyTTL instead"}
	}
	pairs := make([]PairTTL, len(page))
	for i, p := range page {
		pairs[i] = expiring(p, seconds[i], int64(now))
	}
	return pairs, nil
}
