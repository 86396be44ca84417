package keyspaces

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// prefixFlag is the value of --prefix. Unlike a key, it may have escapes without "esc:".
type prefixFlag []byte

// String, Set and Type implement pflag.Value.
func (f *prefixFlag) String() string { return showPrefix(*f) }
func (f *prefixFlag) Type() string   { return "key" }

func (f *prefixFlag) Set(arg string) (err error) {
	if notation, _ := command.Notation(arg); notation == "" && strings.Contains(arg, `\`) {
		if *f, err = command.ParseBytes("esc:" + arg); err != nil || !utf8.ValidString(arg) {
			return errors.New(`write a byte as \xfd, and a backslash as \\`)
		}
		return nil
	}
	if *f, err = command.ParseBytes(arg); err == nil && len(*f) == 0 {
		return errors.New("the prefix is empty")
	}
	return err
}

// showPrefix returns a prefix in a form that both --prefix and the commands for keys accept.
func showPrefix(prefix []byte) string {
	if text := string(prefix); command.PlainText(text) && !strings.ContainsAny(text, `\ `) {
		return command.Printable(prefix)
	}
	quoted := strconv.Quote(string(prefix))
	return "esc:" + strings.NewReplacer(`\"`, `"`, " ", `\x20`).Replace(quoted[1:len(quoted)-1])
}
