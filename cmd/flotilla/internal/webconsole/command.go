package webconsole

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/rpc/socketerr"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// Command returns the command console.
func Command(con *command.Console) *cobra.Command {
	var f command.Flags
	var addr string
	c := &cobra.Command{
		Use:   "console",
		Short: "Serve the web console locally with your certificate",
		Long: `Serve the cluster's web console on this machine, and pass its requests to the schedulers with your
certificate. The page can do what that certificate allows.

The command prints a link that works once, and runs until you press Ctrl-C. It continues with
another scheduler if one fails. --timeout limits only the start.

Without TLS you can also open the address of any scheduler in a browser.`,
		Example: "  flotilla console --client-dir prod/admin",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			l, err := listen(addr)
			if err != nil {
				return err
			}
			defer l.Close()
			m, err := connect(&f.Cluster)
			if err != nil {
				return err
			}
			ctx, stop := command.UntilSignal(context.Background(), nil)
			defer stop()
			s := newSession()
			link := struct {
				URL string `json:"url"`
			}{"http://" + l.Addr().String() + s.link()}
			if err := con.PrintResult(&f.Format, link, func() {
				con.Printf("open this link in a browser; it works once:\n  %s\nCtrl-C stops the console\n", link.URL)
			}); err != nil {
				return err
			}
			return serve(ctx, l, s, &proxy{members: m, flags: f.Arguments()})
		},
	}
	f.Add(c)
	c.Flags().StringVar(&addr, "addr", "127.0.0.1:0", "loopback address to listen on; port 0 picks a free port")
	return c
}

// listen opens a loopback port.
func listen(addr string) (net.Listener, error) {
	if err := security.CheckBinding(addr, false, false); errors.As(err, new(*security.UnsafeBinding)) {
		return nil, command.Usage(fmt.Errorf("--addr %s is not a loopback address: the console has no TLS of its own, so forward a local port with ssh -L instead", addr))
	} else if err != nil {
		return nil, command.Usage(fmt.Errorf("--addr %q is not host:port, such as 127.0.0.1:8080", addr))
	}
	l, err := net.Listen("tcp", addr)
	switch {
	case errors.Is(err, socketerr.AddrInUse):
		return nil, command.Advise(errcode.New(errcode.PortInUse, "--addr "+addr+" is in use"), "another port, or port 0")
	case err != nil:
		return nil, command.Usage(fmt.Errorf("--addr %s: %v", addr, err))
	}
	return l, nil
}

// connect finds the members. It begins with the scheduler's client, which explains what is wrong
// with an address or a certificate.
func connect(f *command.Cluster) (m *members, err error) {
	m = new(members)
	for _, addr := range command.SplitList(f.Scheduler) {
		m.given = append(m.given, hostOf(addr))
	}
	return m, f.WithScheduler(func(ctx context.Context, s *scheduler.Client) (err error) {
		m.cluster = s.ClusterID()
		if m.client, m.scheme, err = f.HTTPClient(); err != nil {
			return err
		}
		return m.check(ctx, nil)
	})
}

// serve serves the session until ctx ends.
func serve(ctx context.Context, l net.Listener, s *session, p *proxy) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer p.members.client.CloseIdleConnections()
	go p.members.follow(ctx)
	server := &http.Server{Handler: s.guard(p), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() }) // streams have no end of their own
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
