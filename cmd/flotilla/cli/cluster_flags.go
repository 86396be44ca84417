package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// schedulerVariable names the scheduler for every command that talks to a cluster.
const schedulerVariable = "FLOTILLA_SCHEDULER"

const defaultScheduler = "127.0.0.1:2379"

func environmentScheduler() string { return os.Getenv(schedulerVariable) }

// clusterFlags select a cluster, the certificates and a time-out.
type clusterFlags struct {
	scheduler string
	timeout   time.Duration
	connect   time.Duration // if not 0, a shorter time-out for reaching the scheduler
	tls       security.TLS
}

// defaultTimeout is the time-out of the commands that do not wait for long operations.
const defaultTimeout = 10 * time.Second

// waitLong raises the time-out unless the user has set one. Reaching the scheduler keeps the default.
func (f *clusterFlags) waitLong(c *cobra.Command, timeout time.Duration) {
	if !c.Flags().Changed("timeout") {
		f.timeout, f.connect = timeout, defaultTimeout
	}
}

func (f *clusterFlags) add(c *cobra.Command) {
	endpoint := environmentScheduler()
	if endpoint == "" {
		endpoint = defaultScheduler
	}
	flags := c.PersistentFlags()
	flags.StringVar(&f.scheduler, "scheduler", endpoint, "scheduler addresses, host:port[,...] ("+schedulerVariable+")")
	flags.DurationVar(&f.timeout, "timeout", defaultTimeout, "time limit for the command")
	for _, file := range []struct {
		path       *string
		name, what string
	}{
		{&f.tls.CAPath, "ca-path", "CA certificate, PEM"},
		{&f.tls.CertPath, "cert-path", "client certificate, PEM"},
		{&f.tls.KeyPath, "key-path", "client private key, PEM"},
	} {
		variable := config.EnvName("security." + file.name) // as for the roles
		flags.StringVar(file.path, file.name, os.Getenv(variable), file.what+" ("+variable+")")
	}
}

func (f *clusterFlags) endpoints() ([]string, error) {
	list := splitList(f.scheduler)
	if len(list) == 0 {
		return nil, &usageError{errors.New("--scheduler is empty")}
	}
	if f.timeout <= 0 {
		return nil, &usageError{fmt.Errorf("--timeout %v is not positive", f.timeout)}
	}
	if err := f.tls.Validate(); err != nil {
		return nil, &badCertificate{err}
	}
	return list, nil
}

// withClient calls do with a client. The time-out or a signal ends its context.
func (f *clusterFlags) withClient(o client.Options, do func(context.Context, *client.Client) error) error {
	return f.withClientFor(f.timeout, o, do)
}

// withClientFor is like withClient with its own time limit. The time-out applies only to connecting.
func (f *clusterFlags) withClientFor(limit time.Duration, o client.Options, do func(context.Context, *client.Client) error) error {
	return f.withClients(limit, o, func(ctx context.Context, _ *scheduler.Client, c *client.Client) error { return do(ctx, c) })
}

// withClients is like withClientFor, and also passes the client of the scheduler.
func (f *clusterFlags) withClients(limit time.Duration, o client.Options, do func(context.Context, *scheduler.Client, *client.Client) error) error {
	endpoints, err := f.endpoints()
	if err != nil {
		return err
	}
	ctx, stop := untilSignal(context.Background(), nil)
	defer stop()
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	dialling, dialled := context.WithTimeout(limited, cmp.Or(f.connect, f.timeout))
	s, err := scheduler.New(dialling, endpoints, scheduler.Options{TLS: &f.tls, FailFast: true})
	dialled()
	if err != nil {
		return interrupted(ctx, err)
	}
	defer s.Close()
	creds, err := f.tls.Credentials(nil)
	if err != nil {
		return &badCertificate{err}
	}
	o.ClusterID, o.DialOptions = s.ClusterID(), append(o.DialOptions, grpc.WithTransportCredentials(creds))
	c := client.New(client.Scheduler(s), o)
	defer c.Close()
	if err := do(limited, s, c); err != nil {
		return interrupted(ctx, err)
	}
	return nil
}

// withScheduler is like withClient for a client of the scheduler.
func (f *clusterFlags) withScheduler(do func(context.Context, *scheduler.Client) error) error {
	endpoints, err := f.endpoints()
	if err != nil {
		return err
	}
	ctx, stop := untilSignal(context.Background(), nil)
	defer stop()
	limited, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	dialling, dialled := context.WithTimeout(limited, cmp.Or(f.connect, f.timeout))
	c, err := scheduler.New(dialling, endpoints, scheduler.Options{TLS: &f.tls, FailFast: true})
	dialled()
	if err != nil {
		return interrupted(ctx, err)
	}
	defer c.Close()
	if err := do(limited, c); err != nil {
		return interrupted(ctx, err)
	}
	return nil
}

func splitList(text string) (list []string) {
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	return list
}
