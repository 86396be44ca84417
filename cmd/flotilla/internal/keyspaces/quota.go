package keyspaces

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (p *commands) quota() *cobra.Command {
	var quota keyspaceadmin.Quota
	c := &cobra.Command{
		Use:   "quota NAME",
		Short: "Show or set the limits of a keyspace",
		Long: `Show or set the limits of a keyspace. A limit that you do not name stays as it is.

Above its size, a keyspace rejects puts, and still serves reads and deletes. Requests above the rate
are delayed. See docs/reference/keyspaces.md#what-a-quota-counts.`,
		Example: `  flotilla keyspace quota orders --bytes 50GiB --requests 2000
  flotilla keyspace quota orders --requests 0`,
	}
	addQuotaFlags(c, &quota)
	c.RunE = func(_ *cobra.Command, args []string) error {
		var req keyspaceadmin.QuotaRequest
		if c.Flags().Changed("bytes") {
			req.Bytes = &quota.Bytes
		}
		if c.Flags().Changed("requests") {
			req.Requests = &quota.Requests
		}
		if req.Bytes == nil && req.Requests == nil {
			return p.send(named(args[0], (*keyspaceadmin.Client).Show), p.printQuota)
		}
		p.WaitLong(c, changeTimeout)
		warning := func(k *keyspaceadmin.Keyspace) string { return quotaWarning(k, quota) }
		if err := p.confirmChange(args[0], "Set the quota?", warning); err != nil {
			return err
		}
		return p.send(func(api *keyspaceadmin.Client, ctx context.Context) (*keyspaceadmin.Keyspace, json.RawMessage, error) {
			if starvesEtcd(quota) {
				switch k, _, err := api.Show(ctx, args[0]); {
				case err != nil:
					return nil, nil, err
				case k.Etcd():
					return nil, nil, errEtcdStarved
				}
			}
			return api.SetQuota(ctx, args[0], req)
		}, p.printQuota)
	}
	return p.withYes(c)
}

// quotaWarning returns "" unless the keyspace exceeds a new limit now.
func quotaWarning(k *keyspaceadmin.Keyspace, quota keyspaceadmin.Quota) string {
	switch rate := k.Usage.Reads + k.Usage.Writes; {
	case quota.Bytes > 0 && k.Usage.Bytes > quota.Bytes && !k.Full:
		return fmt.Sprintf("keyspace %s holds about %s, so it will reject puts", k.Name, size(k.Usage.Bytes))
	case quota.Requests > 0 && float64(rate) > float64(quota.Requests):
		return fmt.Sprintf("keyspace %s gets about %.0f requests a second, so some may be delayed", k.Name, float64(rate))
	}
	return ""
}

func (p *commands) printQuota(k *keyspaceadmin.Keyspace) {
	p.con.Printf("keyspace %s holds about %s; quota: %s\n", k.Name, size(k.Usage.Bytes), quotaOf(k))
	if k.Full {
		p.con.Printf("It is full, so stores refuse puts until it is below 95 %% of its quota, or you raise that.\n")
	}
}

func quotaOf(k *keyspaceadmin.Keyspace) string {
	var limits []string
	if k.Quota.Bytes > 0 {
		limits = append(limits, size(k.Quota.Bytes))
	}
	if k.Quota.Requests > 0 {
		limits = append(limits, fmt.Sprintf("%d requests/s per store", k.Quota.Requests))
	}
	if len(limits) == 0 {
		return "none"
	}
	return strings.Join(limits, ", ")
}

func addQuotaFlags(c *cobra.Command, quota *keyspaceadmin.Quota) {
	c.Flags().Var((*sizeFlag)(&quota.Bytes), "bytes", "the largest size of one replica of the data, such as 50GiB; 0 means no limit")
	c.Flags().Var((*rateFlag)(&quota.Requests), "requests", "requests per second on each store; 0 means no limit")
}

// sizeFlag and rateFlag implement pflag.Value.
type (
	sizeFlag uint64
	rateFlag uint64
)

func (f *sizeFlag) String() string { return fmt.Sprint(uint64(*f)) }
func (f *sizeFlag) Type() string   { return "size" }

func (f *sizeFlag) Set(text string) error {
	var bytes quantity.Size
	err := bytes.UnmarshalText([]byte(text))
	if err == nil && bytes == 0 && strings.ContainsAny(text, "123456789") { // it would remove the limit
		return errors.New("less than one byte: add a unit, such as GiB")
	}
	*f = sizeFlag(bytes)
	return err
}

func (f *rateFlag) String() string { return fmt.Sprint(uint64(*f)) }
func (f *rateFlag) Type() string   { return "number" }

func (f *rateFlag) Set(text string) error {
	n, err := strconv.ParseUint(strings.TrimSuffix(text, "/s"), 10, 63)
	if err != nil {
		return errors.New("not a whole number, such as 2000")
	}
	*f = rateFlag(n)
	return nil
}
