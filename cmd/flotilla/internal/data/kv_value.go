package data

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/quantity"
)

// valueFile is the flag --value-file, which takes the place of a command's last argument.
type valueFile struct {
	path    string
	command *cobra.Command
}

func valueFileFlag(c *cobra.Command, argument string) *valueFile {
	v := &valueFile{command: c}
	c.Flags().StringVar(&v.path, "value-file", "", "read "+argument+" from this file, byte for byte; use - for standard input")
	return v
}

func (v *valueFile) given() bool { return v.command.Flags().Changed("value-file") }

// checkArgs returns an error unless there are n arguments, of which the file may be the last.
func (v *valueFile) checkArgs(args []string, n int, names string) error {
	switch {
	case v.given() && len(args) != n-1:
		return fmt.Errorf("give %s; --value-file takes the place of the last one", names)
	case !v.given() && len(args) != n:
		return fmt.Errorf("give %s", names)
	}
	return nil
}

// parseWrite decodes a key and the values that follow it, including that of the file.
func (f *kvFlags) parseWrite(con *command.Console, args []string, v *valueFile) ([][]byte, error) {
	if _, err := f.parseKeys(args[0]); err != nil {
		return nil, err
	}
	parsed, err := command.ParseAll(args)
	if err != nil || !v.given() {
		return parsed, err
	}
	if err := f.checkInput(v.path); err != nil {
		return nil, err
	}
	value, err := readValue(con, v.path)
	if err != nil {
		return nil, command.Usage(fmt.Errorf("--value-file %q: %w", v.path, err))
	}
	return append(parsed, value), nil
}

// readValue stops at the limit of a value, because a pipe may have no end.
func readValue(con *command.Console, path string) (value []byte, err error) {
	file, name := os.Stdin, "standard input"
	if path != "-" {
		if file, err = os.Open(path); err != nil {
			return nil, err
		}
		defer file.Close()
		name = "the file"
	} else if command.IsTerminal(os.Stdin) {
		con.Notef("type the value, and end it with Ctrl-D (Ctrl-Z and Enter on Windows); Ctrl-C cancels")
	}
	most := request.DefaultLimits().ValueBytes
	value, err = io.ReadAll(io.LimitReader(file, int64(most)+1))
	if len(value) > most {
		return nil, fmt.Errorf("%s holds more than %v, the limit of a value: divide it among several keys", name, quantity.Size(most))
	}
	return value, err
}
