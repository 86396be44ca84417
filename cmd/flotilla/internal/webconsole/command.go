package webconsole

import (
	"context"
	"net"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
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
	return command.ListenOnLoopback(addr, "the console has no TLS of its own, so forward a local port with ssh -L instead")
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
	return command.ServeHTTP(ctx, l, s.guard(p))
}
