package access

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

func addSecretFileFlag(c *cobra.Command, path *string) {
	c.Flags().StringVar(path, "secret-file", "", "write the secret to this `file`, which is replaced only if the command succeeds")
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
