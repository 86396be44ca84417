package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// SchedulerVariable names the scheduler for every command that talks to a cluster.
const SchedulerVariable = "FLOTILLA_SCHEDULER"

// KeyspaceVariable names the keyspace for every command that has the flag --keyspace.
const KeyspaceVariable = "FLOTILLA_KEYSPACE"

const defaultScheduler = "127.0.0.1:2379"

func environmentScheduler() string { return os.Getenv(SchedulerVariable) }

// Cluster holds the flags that select a cluster, the certificates and a timeout.
type Cluster struct {
	ClientDir string // see UseClientDir
	Scheduler string
	Timeout   time.Duration
	Keyspace  string        // of the clients; see AddKeyspace
	connect   time.Duration // if not 0, a shorter time-out for reaching the scheduler
	tls       security.TLS
	session   *Session // nil outside the shell
	allowEtcd bool     // see AllowingEtcd

	folderSite bool // Scheduler has the addresses of the client folder, and no flag has named them
	eitherSite bool // see OnEitherSite
}

// defaultTimeout is the time-out of the commands that do not wait for long operations.
const defaultTimeout = 10 * time.Second

// ClusterAt returns the connection of a command that does not take it from flags.
func ClusterAt(scheduler string, tls security.TLS) *Cluster {
	return &Cluster{Scheduler: scheduler, Timeout: defaultTimeout, tls: tls}
}

// WaitLong raises the time-out unless the user has set one. Reaching the scheduler keeps the default.
func (f *Cluster) WaitLong(c *cobra.Command, timeout time.Duration) {
	if !c.Flags().Changed("timeout") {
		f.Timeout, f.connect = timeout, defaultTimeout
	}
}

// SetDefaultTimeout is like WaitLong for a command that has the flags to itself, so that its help can
// show the timeout. Call it after adding the flags to c.
func (f *Cluster) SetDefaultTimeout(c *cobra.Command, timeout time.Duration) {
	f.Timeout, f.connect = timeout, defaultTimeout
	c.PersistentFlags().Lookup("timeout").DefValue = timeout.String()
}

// Add adds the flags to c and its subcommands.
func (f *Cluster) Add(c *cobra.Command) {
	endpoint := environmentScheduler()
	if endpoint == "" {
		endpoint = defaultScheduler
	}
	c.PersistentFlags().StringVar(&f.Scheduler, "scheduler", endpoint, "scheduler addresses, as host:port[,...] ("+SchedulerVariable+")")
	f.AddConnection(c)
}

// AddConnection adds only the flags for the timeout and the certificates, for a command that needs
// no scheduler.
func (f *Cluster) AddConnection(c *cobra.Command) {
	flags := c.PersistentFlags()
	flags.DurationVar(&f.Timeout, "timeout", defaultTimeout, "time limit for the command")
	f.addClientDir(flags)
	for _, file := range []struct {
		path       *string
		name, what string
	}{
		{&f.tls.CAPath, "ca-path", "path of the CA certificate in PEM format"},
		{&f.tls.CertPath, "cert-path", "path of the client certificate in PEM format"},
		{&f.tls.KeyPath, "key-path", "path of the client's private key in PEM format"},
	} {
		variable := config.EnvName("security." + file.name) // as for the roles
		flags.StringVar(file.path, file.name, os.Getenv(variable), file.what+" ("+variable+")")
	}
}

// AddKeyspace adds the flag --keyspace to c and its subcommands.
func (f *Cluster) AddKeyspace(c *cobra.Command) {
	f.Keyspace = os.Getenv(KeyspaceVariable)
	c.PersistentFlags().Var((*KeyspaceName)(&f.Keyspace), "keyspace", "`name` of the keyspace to work in ("+KeyspaceVariable+")")
}

// KeyspaceName is the value of a flag that names a keyspace.
type KeyspaceName string

// Set rejects an empty name. A script's unset variable would otherwise select the whole cluster.
func (n *KeyspaceName) Set(text string) error {
	if text == "" {
		return errors.New("give the name of a keyspace, or omit the flag")
	}
	*n = KeyspaceName(text)
	return nil
}

func (n *KeyspaceName) String() string { return string(*n) }

// Type implements pflag.Value.
func (*KeyspaceName) Type() string { return "string" }

// LookUpKeyspace returns the keyspace that --keyspace names, or the zero value without one.
func (f *Cluster) LookUpKeyspace() (k client.Keyspace, err error) {
	if f.Keyspace != "" {
		err = f.AllowingEtcd().WithClient(client.Options{}, func(ctx context.Context, c *client.Client) (err error) {
			k, err = c.Keyspace(ctx)
			return err
		})
	}
	return k, err
}

// KeyspaceArgument returns " --keyspace NAME" for a suggested command, or "" without a keyspace.
func (f *Cluster) KeyspaceArgument() string {
	if f.Keyspace == "" {
		return ""
	}
	return " --keyspace " + ShellQuote(f.Keyspace)
}

// Arguments returns the flags with which a command in another terminal reaches the same cluster,
// quoted for a shell.
func (f *Cluster) Arguments() string {
	var words []string
	addPath := func(flag, file string) {
		if path, err := filepath.Abs(file); file != "" && err == nil {
			words = append(words, flag, ShellQuote(path))
		}
	}

	// A client folder supplies all settings, so only those that override it need a flag.
	implied := Cluster{Scheduler: defaultScheduler}
	if folder, err := clientdir.Read(f.ClientDir); f.ClientDir != "" && err == nil {
		addPath("--client-dir", f.ClientDir)
		implied.tls = clientdir.TLS(f.ClientDir)
		if len(folder.Schedulers) > 0 {
			implied.Scheduler = strings.Join(folder.Schedulers, ",")
		}
	}

	if f.Scheduler != implied.Scheduler {
		words = append(words, "--scheduler", ShellQuote(f.Scheduler))
	}
	for _, file := range []struct{ flag, used, implied string }{
		{"--ca-path", f.tls.CAPath, implied.tls.CAPath},
		{"--cert-path", f.tls.CertPath, implied.tls.CertPath},
		{"--key-path", f.tls.KeyPath, implied.tls.KeyPath},
	} {
		if file.used != file.implied {
			addPath(file.flag, file.used)
		}
	}
	return strings.Join(words, " ")
}

// Variables returns the environment with which a child process reaches the same cluster and keyspace.
func (f *Cluster) Variables() []string {
	variables := []string{SchedulerVariable + "=" + f.Scheduler}
	if f.Keyspace != "" {
		variables = append(variables, KeyspaceVariable+"="+f.Keyspace)
	}

	if dir, err := filepath.Abs(f.ClientDir); f.ClientDir != "" && err == nil {
		variables = append(variables, clientdir.Variable+"="+dir)
	}

	files := map[string]string{"ca-path": f.tls.CAPath, "cert-path": f.tls.CertPath, "key-path": f.tls.KeyPath}
	for name, file := range files {
		if path, err := filepath.Abs(file); file != "" && err == nil {
			variables = append(variables, config.EnvName("security."+name)+"="+path)
		}
	}
	return variables
}

// ShellQuote returns text as one word of a POSIX shell.
func ShellQuote(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/:.,_-", r)
	}
	if !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

func (f *Cluster) endpoints() ([]string, error) {
	list := SplitList(f.Scheduler)
	if len(list) == 0 {
		return nil, Usage(errors.New("--scheduler is empty"))
	}
	return list, f.CheckConnection()
}

// CheckConnection validates the timeout and the certificates.
func (f *Cluster) CheckConnection() error {
	if f.Timeout <= 0 {
		return Usage(fmt.Errorf("--timeout %v is not positive", f.Timeout))
	}
	if err := f.tls.Validate(); err != nil {
		return &badCertificate{err}
	}
	return nil
}

// WithClient calls do with a client. The time-out or a signal ends its context.
func (f *Cluster) WithClient(o client.Options, do func(context.Context, *client.Client) error) error {
	return f.WithClientFor(f.Timeout, o, do)
}

// WithClientFor is like WithClient with its own time limit. The time-out applies only to connecting.
func (f *Cluster) WithClientFor(limit time.Duration, o client.Options, do func(context.Context, *client.Client) error) error {
	return f.WithClients(limit, o, func(ctx context.Context, _ *scheduler.Client, c *client.Client) error { return do(ctx, c) })
}

// WithClients is like WithClientFor, and also passes the client of the scheduler.
func (f *Cluster) WithClients(limit time.Duration, o client.Options, do func(context.Context, *scheduler.Client, *client.Client) error) error {
	return f.Interruptible(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return f.Connect(ctx, o, func(s *scheduler.Client, c *client.Client) error { return do(ctx, s, c) })
	})
}

// Connect is like WithClients for a command that handles signals and time limits itself. ctx
// applies only to connecting.
func (f *Cluster) Connect(ctx context.Context, o client.Options, do func(*scheduler.Client, *client.Client) error) error {
	endpoints, err := f.endpoints()
	if err != nil {
		return err
	}
	other, err := f.otherSite()
	if err != nil {
		return err
	}
	if f.session != nil && (f.eitherSite || other == nil) { // the shell's client uses either site
		return do(f.session.Scheduler, f.session.Client)
	}

	o.Keyspace = f.Keyspace
	o.RawOnly = true // each command chooses the kind of keys itself, and some are only for raw keys
	connect := f.connectCluster
	if f.eitherSite && other != nil {
		connect, o.OtherSite = f.connectPair, other
	}
	s, c, err := connect(ctx, endpoints, o)
	if err != nil {
		return err
	}
	defer s.Close()
	defer c.Close()

	k, err := c.Keyspace(ctx)
	if err != nil {
		return err
	}
	if k.Etcd && !f.allowEtcd {
		return onlyForEtcd(k.Name)
	}
	return do(s, c)
}

// connectCluster returns the clients of one cluster.
func (f *Cluster) connectCluster(ctx context.Context, endpoints []string, o client.Options) (*scheduler.Client, *client.Client, error) {
	dialling, dialled := context.WithTimeout(ctx, cmp.Or(f.connect, f.Timeout))
	defer dialled()
	s, err := scheduler.New(dialling, endpoints, scheduler.Options{TLS: &f.tls, FailFast: true})
	if err != nil {
		return nil, nil, err
	}

	creds, err := f.tls.Credentials(nil)
	if err != nil {
		s.Close()
		return nil, nil, &badCertificate{err}
	}
	o.ClusterID, o.DialOptions = s.ClusterID(), append(o.DialOptions, grpc.WithTransportCredentials(creds))
	return s, client.New(client.Scheduler(s), o), nil
}

// WithScheduler is like WithClient for a client of the scheduler.
func (f *Cluster) WithScheduler(do func(context.Context, *scheduler.Client) error) error {
	endpoints, err := f.endpoints()
	if err != nil {
		return err
	}
	ctx, stop := UntilSignal(context.Background(), nil)
	defer stop()
	limited, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	dialling, dialled := context.WithTimeout(limited, cmp.Or(f.connect, f.Timeout))
	c, err := scheduler.New(dialling, endpoints, scheduler.Options{TLS: &f.tls, FailFast: true})
	dialled()
	if err != nil {
		return Interrupted(ctx, err)
	}
	defer c.Close()
	if err := do(limited, c); err != nil {
		return Interrupted(ctx, err)
	}
	return nil
}

// SplitList returns the non-empty elements of a comma-separated list.
func SplitList(text string) (list []string) {
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	return list
}
