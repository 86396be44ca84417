package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// destinationMemos have the id of the last backup that any job with this state directory has written
// to the URL, and that of the one before it.
func (c *creation) destinationMemos() (last, before bulk.Memo) {
	return c.journal.Memo("destination", c.bucket.String()), c.journal.Memo("destination", c.bucket.String(), "before")
}

// checkDestination notices a URL that is no longer the place of the earlier backups, such as the
// mount point of a mount that is down.
//
// It needs one of the last two backups, or a later one. Any older one may be a stray backup that
// was written under the mount point during an earlier outage.
func (c *creation) checkDestination(ctx context.Context) error {
	lastMemo, beforeMemo := c.destinationMemos()
	last, err := lastMemo.Load()
	if err != nil {
		return err
	}
	before, err := beforeMemo.Load()
	if err != nil {
		return err
	}
	ids, err := listIDs(ctx, c.bucket)
	if err != nil || !idForm.MatchString(last) {
		return err
	}

	exists := func(id string) bool { // the limit of 0 bytes only asks whether the file is there
		_, err := c.bucket.Get(ctx, folder{c.bucket, id}.path(manifestName), 0)
		return !errors.Is(err, fs.ErrNotExist)
	}
	c.predecessor = last
	if exists(last) {
		return nil
	}

	c.withdraw(ctx, last)
	for _, id := range slices.Backward(ids) {
		if (id == before || id >= last[:len(idTime)]) && exists(id) {
			c.predecessor = id
			return nil
		}
	}

	if c.MustExist {
		return problem.NotMet("check the mount or the bucket; if the backups were removed on purpose, run the command once without --must-exist",
			"the earlier backups have vanished from %s, the last of which was %s", c.bucket, last)
	}
	if c.vanished != last {
		c.vanished = last
		c.notef("warning: the earlier backups have vanished from %s, the last of which was %s; if it is a mount, check that it is up", c.bucket, last)
	}
	return nil
}

// checkEncryption rejects a backup without recipients at a URL that has an encrypted one, because
// the keys were probably forgotten. It looks at all backups, so that one plain backup that was made
// on purpose does not let a job lose its keys unnoticed.
func (c *creation) checkEncryption(ctx context.Context) error {
	if len(c.recipients) > 0 || c.Unencrypted {
		return nil
	}
	ids, err := listIDs(ctx, c.bucket)
	if err != nil {
		return err
	}

	slices.Reverse(ids)
	return Options{}.each(ctx, len(ids), func(ctx context.Context, i int) error {
		switch m, err := (folder{c.bucket, ids[i]}).manifest(ctx); {
		case isUnusable(err): // an old, damaged backup must not prevent new ones
			return nil
		case err != nil || !m.Encrypted:
			return err
		}
		return problem.NotMet("--recipient or --recipients-file with the public keys, or --unencrypted",
			"nothing was copied, because %s has encrypted backups, such as %s, and this one would not be encrypted", c.bucket, ids[i])
	})
}

// rememberBackup records the URL's last backup. REQUIRES: checkDestination has passed.
func (c *creation) rememberBackup(id string) {
	last, before := c.destinationMemos()
	if err := errors.Join(before.Store(cmp.Or(c.predecessor, id)), last.Store(id)); err != nil {
		c.notef("a later run cannot notice the loss of backup %s: %v", id, err)
	}
}
