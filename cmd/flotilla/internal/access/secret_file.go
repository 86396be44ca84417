package access

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/textfile"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

func addSecretFileFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "secret-file", "", "write the secret to this `file`, which is replaced only if the command succeeds")
}

// checkReplaceable rejects a file with anything but a token of the same user in this cluster, because
// the file may have the only copy of another secret.
func (g *commands) checkReplaceable(file string, o accessadmin.TokenOptions) error {
	if info, err := os.Stat(file); err != nil || info.Size() == 0 {
		return nil // checkWritable has reported a real error
	}
	a, _, err := g.send((*accessadmin.Client).Show)
	if err != nil {
		return err
	}

	userOf := make(map[string]string)
	for _, t := range a.Tokens {
		userOf[t.Serial] = t.User
	}
	content, _ := os.ReadFile(file) // a file that cannot be read or decoded has no known token
	text, _, _ := textfile.Decode(content)
	serial, _ := keyspace.SerialOfSecret(strings.TrimSpace(string(text)))
	if owner := userOf[serial]; owner == "" || owner != cmp.Or(o.User, userOf[o.Replaces]) {
		return command.NotMet(file + " exists, and has no token of that user in this cluster: delete it, or name another file")
	}
	return nil
}

// checkWritable precedes the creation of a token, whose secret must not be lost.
func checkWritable(file string) error {
	if file == "" {
		return nil
	}
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return command.Usage(fmt.Errorf("--secret-file %s is not a regular file", file))
	}

	temp, err := atomicfile.CreateTemp(file)
	if err != nil {
		return command.Usage(fmt.Errorf("--secret-file: %w", err))
	}
	return errors.Join(temp.Close(), os.Remove(temp.Name()))
}

// deliver prints the secret also if its file cannot be written, because the token exists by now.
func (g *commands) deliver(created accessadmin.NewToken, file string) error {
	var failure error
	if file != "" {
		failure = atomicfile.Write(file, []byte(created.Secret+"\n"), 0o600)
		if failure == nil {
			created.Secret = ""
		}
	}

	return cmp.Or(g.con.PrintResult(&g.Format, created, func() {
		if created.Secret != "" {
			g.con.Printf("%s\n", created.Secret)
		}
	}), failure)
}
