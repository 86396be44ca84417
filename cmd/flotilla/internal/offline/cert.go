package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/setup"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/security/authority"
)

const day = 24 * time.Hour

// certFlags are the flags of the commands under cert.
type certFlags struct {
	command.Format
	dir   string
	hosts string
	days  int
}

// Cert returns the command cert.
func Cert(con *command.Console) *cobra.Command {
	f := &certFlags{}
	c := &cobra.Command{
		Use:   "cert",
		Short: "Create, renew and show TLS certificates",
		Long: `Create, renew and show the TLS certificates of a test cluster or a small production cluster.

The commands keep a certificate authority (CA) and its certificates in one directory. They work
on files only, and do not connect to a cluster. See docs/run/security.md.

Without --dir, they use the directory certs. If that does not exist, they use the directory of
flotilla init that contains the folder in FLOTILLA_CLIENT_DIR.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.PersistentFlags().StringVar(&f.dir, "dir", "certs", "directory of the CA and its certificates, or that of flotilla init")
	f.Format.Add(c)
	c.AddCommand(certInit(con, f), certAdd(con, f), certRenew(con, f), certShow(con, f), &cobra.Command{
		Use:   "rotate",
		Short: "Replace the certificate authority with a new one",
		Long: `Replace the certificate authority (CA) with a new one.

Afterwards every ca.pem trusts both the old and the new CA. Copy ca.pem to every process, and
only then run flotilla cert renew. To finish the rotation, run flotilla cert retire.`,
		Args: cobra.NoArgs,
		RunE: f.run(func(d authority.Dir, _ []string) error {
			if err := d.Rotate(); err != nil {
				return err
			}
			fmt.Fprintf(certAdvice(con, f), "%s holds a new authority, and every ca.pem trusts the old and the new one.\n"+
				"Copy ca.pem to every process. Only then: flotilla cert renew --dir %s\n", d.KeyPath(), command.ShellQuote(f.dir))
			advisePair(con, f, d)
			return printAuthorities(con, f, d)
		}),
	}, &cobra.Command{
		Use:   "retire",
		Short: "Stop trusting the old certificate authority",
		Long: `Finish a rotation by removing the old certificate authority from every ca.pem.

The command fails if the directory still holds certificates that the old CA has signed.
Renew those first.`,
		Args: cobra.NoArgs,
		RunE: f.run(func(d authority.Dir, _ []string) error {
			if err := d.Retire(); err != nil {
				return err
			}
			fmt.Fprintln(certAdvice(con, f), "Every ca.pem trusts only the new authority. Copy ca.pem to every process.")
			advisePair(con, f, d)
			return printAuthorities(con, f, d)
		}),
	})
	return c
}

func certInit(con *command.Console, f *certFlags) *cobra.Command {
	return f.withHosts(f.withDays(&cobra.Command{
		Use:   "init",
		Short: "Create a certificate authority and the first certificates",
		Long: `Create a certificate authority, and one certificate for each of the roles scheduler, store,
client, admin and gateway.`,
		Args: cobra.NoArgs,
		RunE: f.run(func(d authority.Dir, _ []string) error {
			if err := d.Init(command.SplitList(f.hosts), f.life()); err != nil {
				return err
			}
			if err := printIssued(con, f, d, "admin", "client", "gateway", "scheduler", "store"); err != nil {
				return err
			}
			fmt.Fprintf(certAdvice(con, f), "\nKeep %s secret, and off the cluster's machines: it can issue every role.\n", d.KeyPath())
			for _, role := range authority.Roles {
				printUse(certAdvice(con, f), d, string(role), role)
			}
			return nil
		}),
	}))
}

func certAdd(con *command.Console, f *certFlags) *cobra.Command {
	var role string
	c := f.withHosts(f.withDays(&cobra.Command{
		Use:   "add NAME --role ROLE",
		Short: "Create an additional certificate",
		Long: `Create an additional certificate for a role. The cluster accepts it without any change to its
configuration. Only the first gateway needs one: the stores must list it in cert-gateway-cn.`,
		Args: cobra.ExactArgs(1),
		RunE: f.run(func(d authority.Dir, args []string) error {
			if err := d.Add(args[0], authority.Role(role), command.SplitList(f.hosts), f.life()); err != nil {
				return err
			}
			if err := printIssued(con, f, d, args[0]); err != nil {
				return err
			}
			if d.HasHosts() && !authority.Role(role).Serves() {
				return completeClientDir(con, f, args[0])
			}
			printUse(certAdvice(con, f), d, args[0], authority.Role(role))
			if authority.Role(role) == authority.Gateway && !d.HasHosts() {
				fmt.Fprintf(certAdvice(con, f), "\nEvery store and scheduler needs this line under [security]. Add it where it is missing, and restart that process:\n"+
					"  cert-gateway-cn = [%q]\n", role)
			}
			return nil
		}),
	}))
	c.Flags().StringVar(&role, "role", "", "role of the certificate: scheduler, store, client, admin or gateway")
	return c
}

// advisePair follows a change of the authorities, of which the other site of a pair has a copy.
func advisePair(con *command.Console, f *certFlags, d authority.Dir) {
	if _, err := os.Stat(d.PairPath()); err == nil {
		fmt.Fprintf(certAdvice(con, f), "The other site needs this change now: run flotilla init for its directory with --pair %s, "+
			"and copy its folders.\n", command.ShellQuote(f.dir))
	}
}

// completeClientDir gives a new certificate the addresses in the administrator's folder.
func completeClientDir(con *command.Console, f *certFlags, name string) error {
	settings, err := clientdir.Read(filepath.Join(f.dir, string(authority.Admin)))
	if err != nil {
		return err
	}

	dir := filepath.Join(f.dir, name)
	if err := clientdir.Write(dir, settings); err != nil {
		return err
	}
	if err := setup.WriteOtherSite(f.dir, name); err != nil {
		return err
	}
	fmt.Fprintf(certAdvice(con, f), "\nTo connect with it, add --client-dir %s\n", command.ShellQuote(dir))
	return nil
}

func certRenew(con *command.Console, f *certFlags) *cobra.Command {
	c := f.withDays(&cobra.Command{
		Use:   "renew [NAME...]",
		Short: "Renew certificates",
		Long: `Replace the named certificates and their private keys. Without a name, renew all certificates
but those of removed hosts. Each keeps its role and its hosts. The earlier certificates stay valid
until they expire, and a revoked user stays revoked.`,
		Example: `  flotilla cert renew --dir prod
  flotilla cert renew 10.0.0.1/gateway --add-hosts kv.example.com --dir prod`,
		RunE: f.run(func(d authority.Dir, names []string) (err error) {
			if len(names) == 0 && f.hosts != "" {
				return command.Usage(errors.New("--add-hosts needs the names of servers' certificates, such as 10.0.0.1/gateway"))
			}
			if len(names) == 0 {
				if names, err = d.NamesInUse(); err != nil {
					return err
				}
			}
			if err := d.RenewWithHosts(names, command.SplitList(f.hosts), f.life()); err != nil {
				return err
			}
			if err := printIssued(con, f, d, names...); err != nil {
				return err
			}
			fmt.Fprintln(certAdvice(con, f), "\nCopy cert.pem and key.pem to the processes that use them. They need no restart.")
			return nil
		}),
	})
	c.Flags().StringVar(&f.hosts, "add-hosts", "", "comma-separated host names and IP addresses to add to the named certificates")
	return c
}

func certShow(con *command.Console, f *certFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "show [FILE...]",
		Short: "Show the role, hosts and expiry of certificates",
		Long: `Show the role, hosts and expiry of the certificates in the given PEM files. Without a file, show
all certificates in --dir.`,
		RunE: f.run(func(d authority.Dir, files []string) error {
			if len(files) > 0 {
				return printCertificates(con, f, files)
			}
			names, err := d.Names()
			if err != nil {
				return err
			}
			return printCertificates(con, f, append(certPaths(d, names), d.KeyPath()))
		}),
	}
}

func (f *certFlags) withDays(c *cobra.Command) *cobra.Command {
	c.Flags().IntVar(&f.days, "days", 365, "number of days for which the certificates are valid")
	return c
}

func (f *certFlags) withHosts(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&f.hosts, "hosts", "", "comma-separated host names and IP addresses of the servers; loopback is always included")
	return c
}

func (f *certFlags) life() time.Duration { return time.Duration(f.days) * day }

// findDir replaces a missing default directory by the one around the client folder. A finding can
// then print a command that works, although the cluster does not know that directory.
func (f *certFlags) findDir() {
	folder := os.Getenv(clientdir.Variable)
	if _, err := os.Stat(f.dir); folder == "" || !errors.Is(err, fs.ErrNotExist) {
		return
	}
	if parent := filepath.Join(folder, ".."); authority.Dir(parent).HasHosts() {
		f.dir = parent
	}
}

// run checks the flags, calls do, and gives its error an exit code.
func (f *certFlags) run(do func(authority.Dir, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		if !c.Flags().Changed("dir") && c.Name() != "init" {
			f.findDir()
		}
		if most := int(authority.MaxLife / day); f.days < 1 || f.days > most {
			return command.Usage(fmt.Errorf("--days %d is not between 1 and %d", f.days, most))
		}
		if f.dir == "" {
			return command.Usage(errors.New("--dir is empty"))
		}
		if _, err := clientdir.Read(f.dir); err == nil { // a rotation here would miss all other folders
			return command.Usage(fmt.Errorf("--dir %s is a client's folder: name the directory that you gave to flotilla init", f.dir))
		}
		err := do(authority.Dir(f.dir), args)
		switch {
		case errors.As(err, new(*authority.BadRequest)):
			return command.Usage(err)
		case errors.As(err, new(*authority.Refused)):
			return command.NotMet(err.Error())
		}
		return err
	}
}
