package offline

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

func certPaths(d authority.Dir, names []string) (paths []string) {
	for _, name := range names {
		paths = append(paths, d.Config(name).CertPath)
	}
	return paths
}

// certificateJSON is a certificate in the output of the cert commands.
type certificateJSON struct {
	File       string    `json:"file"`
	Role       string    `json:"role"` // empty if the common name is not that of a role
	CommonName string    `json:"common_name"`
	Expires    time.Time `json:"expires"`
	Issuer     string    `json:"issuer"`
	Hosts      []string  `json:"hosts"`
	Serial     string    `json:"serial"` // in hexadecimal
}

// certAdvice returns where to print the next steps, which must not be mixed with JSON.
func certAdvice(con *command.Console, f *certFlags) io.Writer {
	if f.JSON() {
		return con.Err
	}
	return con.Out
}

func printIssued(con *command.Console, f *certFlags, d authority.Dir, names ...string) error {
	return printCertificates(con, f, certPaths(d, names))
}

// printAuthorities prints the trusted authorities as JSON. The text has only the next steps.
func printAuthorities(con *command.Console, f *certFlags, d authority.Dir) error {
	if !f.JSON() {
		return nil
	}
	return printCertificates(con, f, []string{d.KeyPath()})
}

// printCertificates prints each certificate in the files.
func printCertificates(con *command.Console, f *certFlags, files []string) error {
	list, err := readCertificates(files)
	if err != nil {
		return err
	}
	if f.JSON() {
		return con.PrintJSON(list)
	}
	t := command.NewTable(con.Out, "file", "role", "expires", "issuer", "hosts")
	for _, c := range list {
		left := "expired"
		if until := time.Until(c.Expires); until > 0 {
			left = "in " + command.Count(int(until.Round(day)/day), "day")
		}
		role := cmp.Or(c.Role, fmt.Sprintf("as configured for %q", c.CommonName))
		t.AppendRow(table.Row{c.File, role, fmt.Sprintf("%s (%s)", c.Expires.Format(time.DateOnly), left), c.Issuer, strings.Join(c.Hosts, ",")})
	}
	t.Render()
	return nil
}

func readCertificates(files []string) ([]certificateJSON, error) {
	list := []certificateJSON{}
	for _, file := range files {
		all, err := security.ReadCertificates(file)
		if err != nil {
			return nil, err
		}
		for _, c := range all {
			one := certificateJSON{
				File: file, CommonName: c.Subject.CommonName, Expires: c.NotAfter.UTC(), Issuer: c.Issuer.CommonName,
				Hosts: append([]string{}, certinfo.Hosts(c)...), Serial: c.SerialNumber.Text(16),
			}
			if c.IsCA {
				one.Role = "authority"
			} else if slices.Contains(authority.Roles, authority.Role(one.CommonName)) {
				one.Role = one.CommonName
			}
			list = append(list, one)
		}
	}
	return list, nil
}

// printUse prints the configuration or the flags with which a process uses a certificate.
func printUse(w io.Writer, d authority.Dir, name string, role authority.Role) {
	if abs, err := filepath.Abs(string(d)); err == nil { // else the relative path is still right here
		d = authority.Dir(abs)
	}
	c := d.Config(name)
	if !role.Serves() {
		fmt.Fprintf(w, "\nFlags of the tools, as %s:\n  --ca-path %q --cert-path %q --key-path %q\n", role, c.CAPath, c.CertPath, c.KeyPath)
		return
	}
	fmt.Fprintf(w, "\nIn the --config file of a %s:\n  [security]\n  ca-path = %q\n  cert-path = %q\n  key-path = %q\n", role, c.CAPath, c.CertPath, c.KeyPath)
	if role == authority.Gateway { // the stores decide what its callers may do
		return
	}
	fmt.Fprintf(w, "  cert-scheduler-cn = %q\n  cert-peer-cn = %q\n  cert-admin-cn = %q\n  cert-gateway-cn = %q\n", c.SchedulerCN, c.PeerCN, c.AdminCN, c.GatewayCN)
}
