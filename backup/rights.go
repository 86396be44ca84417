package backup

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// reasonOf returns why the catalog has not allowed a request, or "" for any other error.
func reasonOf(err error) keyspace.Reason {
	if refused := new(client.Refused); errors.As(err, &refused) {
		if refusal := keyspace.ParseRefusal(refused.Reason); refusal != nil {
			return refusal.Reason
		}
	}
	var coded interface{ Code() string }
	if errors.As(err, &coded) && coded.Code() == errcode.PermissionDenied {
		return keyspace.Denied
	}
	return ""
}

// isAdministrator reports whether the scheduler shows this caller the rights of all users.
func (c *connection) isAdministrator(ctx context.Context) (bool, error) {
	err := c.withAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		_, _, err := accessadmin.New(api).Show(ctx)
		return err
	})
	if reasonOf(err) == keyspace.Denied {
		return false, nil
	}
	return err == nil, err
}

// takeHold holds the versions at a timestamp, or at the present time for 0.
func (c *creation) takeHold(ctx context.Context, at client.Timestamp) (err error) {
	if c.hold, err = c.Hold(ctx, c.holdName(), at, c.HoldFor); reasonOf(err) == keyspace.Denied {
		return denied("flotilla access grant USER hold, as an administrator", "a backup must keep old versions while it runs: %v", err)
	}
	return err
}

// checkRights names everything that belongs into the backup, and that the caller may not read.
func (c *creation) checkRights(ctx context.Context, catalog *keyspace.Catalog) error {
	lacking, err := c.unreadable(ctx, catalog)
	if err != nil {
		return err
	}
	advice := "an administrator's certificate, or flotilla access grant"
	if c.whole() && catalog.Access.Enabled {
		is, err := c.isAdministrator(ctx)
		if err != nil {
			return err
		}
		if advice = "an administrator's certificate, or --keyspace"; !is {
			lacking = append(lacking, "the grants of other users")
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return denied(advice, "nothing was copied, because this certificate may not read %s", strings.Join(lacking, ", nor "))
}

// unreadable asks the stores, because the catalog does not say whether the caller has every right.
func (c *creation) unreadable(ctx context.Context, catalog *keyspace.Catalog) (lacking []string, err error) {
	all := c.areasIn(catalog)
	reasons := make([]keyspace.Reason, len(all))
	err = c.each(ctx, len(all), func(ctx context.Context, i int) error {
		if a := all[i]; !catalog.Access.Enabled && (a.Keyspace == "" || catalog.WithID(a.ID).State == keyspace.Enabled) {
			return nil
		}
		_, err := c.isEmpty(ctx, all[i:i+1])
		if reasons[i] = reasonOf(err); reasons[i] != "" {
			return nil
		}
		return err
	})
	names, outside := make(map[keyspace.Reason][]string), false
	for i, a := range all {
		if a.Keyspace == "" {
			outside = outside || reasons[i] == keyspace.Denied
		} else if !slices.Contains(names[reasons[i]], a.Keyspace) {
			names[reasons[i]] = append(names[reasons[i]], a.Keyspace)
		}
	}
	if forbidden := names[keyspace.Denied]; len(forbidden) > 0 {
		lacking = append(lacking, "the "+listed(forbidden))
	}
	if disabled := names[keyspace.NotEnabled]; len(disabled) > 0 {
		lacking = append(lacking, "the disabled "+listed(disabled))
	}
	if outside {
		lacking = append(lacking, "the keys outside all keyspaces")
	}
	return lacking, err
}
