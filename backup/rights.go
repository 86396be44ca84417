package backup

import (
	"context"
	"strings"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// checkRights names everything that belongs into the backup, and that the caller may not read.
func (c *creation) checkRights(ctx context.Context, catalog *keyspace.Catalog) error {
	lacking, err := c.unreadable(ctx, catalog)
	if err != nil {
		return err
	}
	advice := "an administrator's certificate, or flotilla access grant"

	// Only a complete catalog names the users who may back up.
	if c.whole() && catalog.Access.Enabled && len(catalog.Access.Backup) == 0 {
		is, err := c.IsAdministrator(ctx)
		if err != nil {
			return err
		}
		advice = "flotilla access grant USER backup, an administrator's certificate, or --keyspace"
		if !is {
			lacking = append(lacking, "the grants of other users")
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return problem.Denied(advice, "nothing was copied, because this certificate may not read %s", strings.Join(lacking, ", nor "))
}

// unreadable asks the stores, because the catalog does not say whether the caller has every right.
func (c *creation) unreadable(ctx context.Context, catalog *keyspace.Catalog) (lacking []string, err error) {
	all := c.areasIn(catalog)
	reasons := make([]keyspace.Reason, len(all))
	err = c.each(ctx, len(all), func(ctx context.Context, i int) error {
		if a := all[i]; !catalog.Access.Enabled && (a.Keyspace == "" || catalog.WithID(a.ID).State == keyspace.Enabled) {
			return nil
		}
		_, err := c.AreEmpty(ctx, all[i:i+1])
		if reasons[i] = remote.ReasonOf(err); reasons[i] != "" {
			return nil
		}
		return err
	})
	return remote.Refused(all, reasons), err
}
