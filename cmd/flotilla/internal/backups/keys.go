package backups

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/textfile"
)

const maxKeyFileBytes = 1 << 20

func addIdentityFlag(c *cobra.Command, files *[]string) {
	c.Flags().StringArrayVar(files, "identity", nil, "file with the secret key of an encrypted backup; may be repeated")
}

// ReadKeys lets the commands of other groups read key files as these commands do.
func ReadKeys(flag string, paths []string) ([]string, error) { return readKeys(flag, paths) }

// readKeys returns the lines of some files, without comments and empty lines.
func readKeys(flag string, paths []string) (keys []string, err error) {
	for _, path := range paths {
		if strings.Contains(strings.ToUpper(path), "AGE-SECRET-KEY-") {
			return nil, command.Usage(fmt.Errorf("%s takes the name of a file, and not the key: other users can see arguments", flag))
		}
		found, err := readKeyFile(path)
		if err != nil {
			return nil, command.Usage(fmt.Errorf("%s %q: %w", flag, path, err))
		}
		keys = append(keys, found...)
	}
	return keys, nil
}

func readKeyFile(path string) (keys []string, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxKeyFileBytes+1))
	switch {
	case err != nil:
		return nil, errors.Unwrap(err)
	case len(text) > maxKeyFileBytes:
		return nil, errors.New("the file is too large to hold keys")
	case strings.HasPrefix(string(text), "age-encryption.org/"), strings.HasPrefix(string(text), "-----BEGIN AGE"):
		return nil, errors.New("the file is encrypted itself: decrypt it with age --decrypt first")
	}
	text, line, err := textfile.Decode(text)
	if err != nil {
		return nil, fmt.Errorf("line %d %w", line, err)
	}
	for _, key := range strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' }) {
		if key = strings.TrimSpace(key); key != "" && key[0] != '#' {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 { // a backup must not go unencrypted because of an empty file
		return nil, errors.New("the file has no keys")
	}
	return keys, nil
}

func keygen(con *command.Console) *cobra.Command {
	var f command.Format
	var x25519 bool
	c := &cobra.Command{
		Use:   "keygen FILE",
		Short: "Create a key for encrypted backups",
		Long: `Write a new secret key to FILE, and print its public key. The keys are post-quantum keys of age, and
the public key has about 2,000 characters. One backup cannot combine them with X25519 keys, so give
--x25519 to add a key to those.

A backup job needs only the public key. Keep the secret key away from the cluster and the backups:
without it, nobody can restore them.`,
		Example: "  flotilla backup keygen backup.key >backup.pub",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			newKey := backup.NewKey
			if x25519 {
				newKey = backup.NewX25519Key
			}
			identity, recipient, err := newKey()
			if err != nil {
				return err
			}
			file, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if errors.Is(err, fs.ErrExist) {
				return command.Advise(command.NotMet(command.AsTyped(args[0])+" exists, and backups may need its key"), "another name; the file's first line has its public key")
			} else if err != nil {
				return command.Advise(err, "a directory that this user can write")
			}
			_, err = fmt.Fprintf(file, "# public key: %s\n%s\n", recipient, identity)
			if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
				return errors.Join(err, os.Remove(args[0]))
			}
			return con.PrintResult(&f, map[string]string{"public_key": recipient}, func() { con.Printf("%s\n", recipient) })
		},
	}
	f.Add(c)
	c.Flags().BoolVar(&x25519, "x25519", false, "create an X25519 key, which a quantum computer could break")
	return c
}
