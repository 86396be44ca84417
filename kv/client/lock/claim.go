package lock

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/client"
)

// removeTimeout outlasts the transaction of a crashed client that has locked the key.
const removeTimeout = 5 * time.Second

// A holder's transactions are pessimistic. They queue for the key and then see its newest value, so
// a renewal and a guarded write never make each other run again.
var pessimistic = client.TxOptions{Pessimistic: true}

// A claim is one holder's value for a lock's key. Its methods are the steps of the protocol.
type claim struct {
	client *client.Client // of one cluster, because a lock does not move to another site
	caller *client.Client // the program's client, which may be that of a pair
	key    []byte
	value  string
	ttl    time.Duration
}

func (k claim) renewAfter() time.Duration  { return k.ttl / 4 }
func (k claim) giveUpAfter() time.Duration { return k.ttl - k.ttl/4 }

// create puts the value if the key is absent. The key stays for at least the TTL after sent.
func (k claim) create(ctx context.Context) (commit client.Timestamp, sent time.Time, err error) {
	for commit == 0 && err == nil { // Settle returns neither if it has rolled the attempt back
		var last *client.Tx
		err = k.client.Update(ctx, func(tx *client.Tx) error {
			value, err := readValue(ctx, tx, k.key)
			if err != nil {
				return err
			}
			if value != "" {
				return ErrHeld
			}

			last, sent = tx, time.Now()
			return tx.PutTTL(k.key, []byte(k.value), k.ttl)
		})

		if err == nil {
			commit = last.CommitTS()
		} else if client.IsOutcomeUnknown(err) {
			commit, err = k.client.Settle(ctx, err)
		}
	}
	return commit, sent, err
}

// guard makes tx commit only while the key has the value.
func (k claim) guard(ctx context.Context, tx *client.Tx) error {
	value, _, err := tx.GetForUpdate(ctx, k.key)
	if err == nil && string(value) != k.value {
		return errGone
	}
	return err
}

// renew keeps the key for at least the TTL after sent. An unknown outcome can count as a failure,
// because a renewal only postpones the deadline.
func (k claim) renew(ctx context.Context) (sent time.Time, err error) {
	err = k.client.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
		if err := k.guard(ctx, tx); err != nil {
			return err
		}

		sent = time.Now()
		return tx.PutTTL(k.key, []byte(k.value), k.ttl)
	})
	return sent, err
}

// remove deletes the key if it has the value, even if ctx has ended. After a switch of sites it deletes
// the new site's copy, for which the next holder would otherwise have to wait.
func (k claim) remove(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()

	found := false
	return backoff.Retry{If: isTemporary, Pause: retryPause}.Do(ctx, func() error {
		err := k.caller.UpdateWith(ctx, pessimistic, func(tx *client.Tx) error {
			if err := k.guard(ctx, tx); err != nil {
				return err
			}

			found = true
			return tx.Delete(k.key)
		})

		if found && errors.Is(err, errGone) {
			return nil // an attempt with an unknown outcome has deleted it
		}
		return err
	})
}

// readValue returns the value of a lock's holder, or "" if the lock is free.
func readValue(ctx context.Context, tx *client.Tx, key []byte) (string, error) {
	if len(key) == 0 {
		return "", &client.Refused{Op: "lock", Reason: "the name is empty"}
	}

	entry, found, err := tx.GetEntry(ctx, key)
	switch {
	case err != nil || !found:
		return "", err
	case entry.Deadline.IsZero():
		return "", errNoDeadline
	case len(entry.Value) == 0:
		return "", errNoValue
	}
	return string(entry.Value), nil
}
