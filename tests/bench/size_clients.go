package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/kv/client"
)

// requestLimit ends a request that gets no response.
const requestLimit = time.Minute

// errWrongData marks a response that contradicts the acknowledged writes. No retry may hide it.
var errWrongData = errors.New("wrong data")

// A sizeClient sends the requests of the subcommand etcd-large through one API.
type sizeClient interface {
	// putAll writes the pairs in one transaction, and returns its revision if the API has revisions.
	putAll(ctx context.Context, pairs []client.Pair) (revision int64, _ error)

	get(ctx context.Context, key string) error

	// update replaces the version old, and may be repeated after an unknown outcome.
	update(ctx context.Context, next client.Pair, old *version) (revision int64, _ error)

	// list visits all keys of the dataset's prefix as of one moment. A page of 0 is unlimited.
	list(ctx context.Context, page int, keysOnly bool, visit func(key, value []byte) error) error

	close()
}

// etcdSizeClient sends the requests of kube-apiserver.
type etcdSizeClient struct{ *clientv3.Client }

func (c etcdSizeClient) putAll(ctx context.Context, pairs []client.Pair) (int64, error) {
	var puts []clientv3.Op
	for _, p := range pairs {
		puts = append(puts, clientv3.OpPut(string(p.Key), string(p.Value)))
	}

	response, err := c.Txn(ctx).Then(puts...).Commit()
	if err != nil {
		return 0, err
	}
	return response.Header.Revision, nil
}

func (c etcdSizeClient) get(ctx context.Context, key string) error {
	response, err := c.Get(ctx, key)
	if err == nil && len(response.Kvs) != 1 {
		return fmt.Errorf("%w: %s is missing", errWrongData, key)
	}
	return err
}

func (c etcdSizeClient) update(ctx context.Context, next client.Pair, old *version) (int64, error) {
	key := string(next.Key)
	for revision := old.revision; ; {
		unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
		put := clientv3.OpPut(key, string(next.Value))
		response, err := c.Txn(ctx).If(unchanged).Then(put).Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return 0, err
		}
		if response.Succeeded {
			return response.Header.Revision, nil
		}

		found := response.Responses[0].GetResponseRange().Kvs
		if len(found) != 1 {
			return 0, fmt.Errorf("%w: %s is missing", errWrongData, key)
		}
		if done, err := checkReplaced(found[0].Value, next, old); done || err != nil {
			return found[0].ModRevision, err
		}
		revision = found[0].ModRevision
	}
}

// checkReplaced judges the value that an update has found. done means that an earlier attempt of
// the same update has succeeded.
func checkReplaced(found []byte, next client.Pair, old *version) (done bool, _ error) {
	if stampOf(found) == stampOf(next.Value) {
		return true, nil
	}
	if !old.matches(found) {
		return false, fmt.Errorf("%w: %s lacks its last acknowledged write", errWrongData, next.Key)
	}
	return false, nil
}

func (c etcdSizeClient) list(ctx context.Context, page int, keysOnly bool, visit func(key, value []byte) error) error {
	options := []clientv3.OpOption{
		clientv3.WithRange(clientv3.GetPrefixRangeEnd(largePrefix)), clientv3.WithLimit(int64(page)),
	}
	if keysOnly {
		options = append(options, clientv3.WithKeysOnly())
	}

	for from := largePrefix; ; {
		response, err := c.read(ctx, from, options...)
		if err != nil {
			return err
		}
		for _, kv := range response.Kvs {
			if err := visit(kv.Key, kv.Value); err != nil {
				return err
			}
		}
		if !response.More || len(response.Kvs) == 0 {
			return nil
		}

		if from == largePrefix {
			options = append(options, clientv3.WithRev(response.Header.Revision))
		}
		from = string(response.Kvs[len(response.Kvs)-1].Key) + "\x00"
	}
}

// read gives a range more time than other requests, because it may have to count every key.
func (c etcdSizeClient) read(ctx context.Context, from string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*requestLimit)
	defer cancel()
	return c.Get(ctx, from, options...)
}

func (c etcdSizeClient) close() { _ = c.Close() } // no request is in progress

// nativeSizeClient sends the same work through Flotilla's transactional API.
type nativeSizeClient struct{ client *client.Client }

func (c nativeSizeClient) requests() transactions {
	return transactions{flotilla: &flotilla{client: c.client}, writeOnly: true}
}

func (c nativeSizeClient) putAll(ctx context.Context, pairs []client.Pair) (int64, error) {
	return 0, c.requests().commit(ctx, 0, pairs)
}

func (c nativeSizeClient) get(ctx context.Context, key string) error {
	_, found, err := c.client.Txn().GetLatest(ctx, []byte(key))
	if err == nil && !found {
		return fmt.Errorf("%w: %s is missing", errWrongData, key)
	}
	return err
}

func (c nativeSizeClient) update(ctx context.Context, next client.Pair, old *version) (int64, error) {
	return 0, c.requests().modify(ctx, 0, next.Key, func(found []byte) ([]byte, error) {
		_, err := checkReplaced(found, next, old)
		return next.Value, err
	})
}

// list leaves the size of the pages to the client.
func (c nativeSizeClient) list(ctx context.Context, _ int, keysOnly bool, visit func(key, value []byte) error) error {
	scan := client.Prefix([]byte(largePrefix))
	scan.KeyOnly = keysOnly

	tx, err := c.client.Begin(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback(ctx) }() // it has written nothing

	for pair, err := range tx.Range(ctx, scan) {
		if err == nil {
			err = visit(pair.Key, pair.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c nativeSizeClient) close() { c.client.Close() }
