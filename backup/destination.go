package backup

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/journal"
)

// destinationMemo has the id of the last backup that any job with this state directory has written
// to the URL.
func (c *creation) destinationMemo() journal.Memo {
	return c.journal.Memo("destination", c.bucket.String())
}

// checkDestination notices a URL that is no longer the place of the earlier backups, such as the
// mount point of a mount that is down.
func (c *creation) checkDestination(ctx context.Context) error {
	last, err := c.destinationMemo().Load()
	if err != nil {
		return err
	}
	ids, err := listIDs(ctx, c.bucket)
	if err != nil || !idForm.MatchString(last) {
		return err
	}

	for _, id := range slices.Backward(ids) {
		// The limit of 0 bytes only asks whether the file is there.
		if _, err := c.bucket.Get(ctx, folder{c.bucket, id}.path(manifestName), 0); !errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}

	c.withdraw(ctx, last)
	if c.MustExist {
		return problem.NotMet("check the mount or the bucket; if the backups were removed on purpose, run the command once without --must-exist",
			"all earlier backups have vanished from %s, the last of which was %s", c.bucket, last)
	}
	c.notef("warning: all earlier backups have vanished from %s, the last of which was %s; if it is a mount, check that it is up", c.bucket, last)
	return nil
}
