package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/security/authority"
)

const day = 24 * time.Hour

// certFlags are the flags of the commands under cert.
type certFlags struct {
	outputFlag
	dir   string
	hosts string
	days  int
}

func (a *app) cert() *cobra.Command {
	f := &certFlags{}
	c := &cobra.Command{
		Use:   "cert",
		Short: "Make, renew and show the certificates of a test or a small cluster",
		Args:  subcommand,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.PersistentFlags().StringVar(&f.dir, "dir", "certs", "directory of the authority and its certificates")
	f.outputFlag.add(c)
	c.AddCommand(a.certInit(f), a.certAdd(f), a.certRenew(f), a.certShow(f), &cobra.Command{
		Use:   "rotate",
		Short: "Replace the authority with a new one; every ca.pem trusts both",
		Args:  cobra.NoArgs,
		RunE: f.run(func(d authority.Dir, _ []string) error {
			if err := d.Rotate(); err != nil {
				return err
			}
			fmt.Fprintf(a.certAdvice(f), "%s holds a new authority, and every ca.pem trusts the old and the new one.\n"+
				"Copy ca.pem to every process. Only then: flotilla cert renew\n", d.KeyPath())
			return a.printAuthorities(f, d)
		}),
	}, &cobra.Command{
		Use:   "retire",
		Short: "End a rotation: remove the old authority from every ca.pem",
		Args:  cobra.NoArgs,
		RunE: f.run(func(d authority.Dir, _ []string) error {
			if err := d.Retire(); err != nil {
				return err
			}
			fmt.Fprintln(a.certAdvice(f), "Every ca.pem trusts only the new authority. Copy ca.pem to every process.")
			return a.printAuthorities(f, d)
		}),
	})
	return c
}

func (a *app) certInit(f *certFlags) *cobra.Command {
	return f.withHosts(f.withDays(&cobra.Command{
		Use:   "init",
		Short: "Make an authority, and certificates for the roles scheduler, store, client and admin",
		Args:  cobra.NoArgs,
		RunE: f.run(func(d authority.Dir, _ []string) error {
			if err := d.Init(splitList(f.hosts), f.life()); err != nil {
				return err
			}
			if err := a.printIssued(f, d, "admin", "client", "scheduler", "store"); err != nil {
				return err
			}
			fmt.Fprintf(a.certAdvice(f), "\nKeep %s secret, and off the cluster's machines: it can issue every role.\n", d.KeyPath())
			for _, role := range authority.Roles {
				printUse(a.certAdvice(f), d, string(role), role)
			}
			return nil
		}),
	}))
}

func (a *app) certAdd(f *certFlags) *cobra.Command {
	var role string
	c := f.withHosts(f.withDays(&cobra.Command{
		Use:   "add NAME --role ROLE",
		Short: "Make one more certificate; the cluster accepts it without a change",
		Args:  cobra.ExactArgs(1),
		RunE: f.run(func(d authority.Dir, args []string) error {
			if err := d.Add(args[0], authority.Role(role), splitList(f.hosts), f.life()); err != nil {
				return err
			}
			if err := a.printIssued(f, d, args[0]); err != nil {
				return err
			}
			printUse(a.certAdvice(f), d, args[0], authority.Role(role))
			return nil
		}),
	}))
	c.Flags().StringVar(&role, "role", "", "scheduler, store, client or admin")
	return c
}

func (a *app) certRenew(f *certFlags) *cobra.Command {
	return f.withDays(&cobra.Command{
		Use:   "renew [NAME...]",
		Short: "Replace certificates and their keys, by default all; each keeps its role and hosts",
		RunE: f.run(func(d authority.Dir, names []string) (err error) {
			if len(names) == 0 {
				if names, err = d.Names(); err != nil {
					return err
				}
			}
			if err := d.Renew(names, f.life()); err != nil {
				return err
			}
			if err := a.printIssued(f, d, names...); err != nil {
				return err
			}
			fmt.Fprintln(a.certAdvice(f), "\nCopy cert.pem and key.pem to the processes that use them. They need no restart.")
			return nil
		}),
	})
}

func (a *app) certShow(f *certFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "show [FILE...]",
		Short: "Show the role, hosts and expiry of the certificates in PEM files, by default of all in --dir",
		RunE: f.run(func(d authority.Dir, files []string) error {
			if len(files) > 0 {
				return a.printCertificates(f, files)
			}
			names, err := d.Names()
			if err != nil {
				return err
			}
			return a.printCertificates(f, append(certPaths(d, names), d.KeyPath()))
		}),
	}
}

func (f *certFlags) withDays(c *cobra.Command) *cobra.Command {
	c.Flags().IntVar(&f.days, "days", 365, "days of validity")
	return c
}

func (f *certFlags) withHosts(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&f.hosts, "hosts", "", "names and addresses at which schedulers and stores are reached, host[,...]; loopback is always included")
	return c
}

func (f *certFlags) life() time.Duration { return time.Duration(f.days) * day }

// run checks the flags, calls do, and gives its error an exit code.
func (f *certFlags) run(do func(authority.Dir, []string) error) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		if most := int(authority.MaxLife / day); f.days < 1 || f.days > most {
			return &usageError{fmt.Errorf("--days %d is not between 1 and %d", f.days, most)}
		}
		if f.dir == "" {
			return &usageError{errors.New("--dir is empty")}
		}
		err := do(authority.Dir(f.dir), args)
		switch {
		case errors.As(err, new(*authority.BadRequest)):
			return &usageError{err}
		case errors.As(err, new(*authority.Refused)):
			return &notMet{err.Error()}
		}
		return err
	}
}
